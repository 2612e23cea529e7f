import HTTPServer
import NIOHTTP1
import S3Protocol

extension S3Operation {
    /// Rejects a parameter that may select another operation; other unknown ones are ignored, as in S3.
    ///
    /// New operations of S3 are parameters without a value: a store that ignores the one of `PUT
    /// /bucket/key?annotation` replaces the object by its annotation.
    func check(_ item: RequestTarget.Item, method: HTTPMethod, subresources: Set<String>) throws(S3Error) {
        let name = item.name
        let value = item.value
        // Names with the prefix x- are headers, parameters of the signature, or the client's own.
        if self.parameters.contains(name) || name.lowercased().hasPrefix("x-") { return }
        switch name {
        case "versionId":
            throw .invalidArgument("This operation does not accept a version-id.", name, value)
        case "partNumber" where self == .putObject || self == .copyObject:
            let why = "This operation does not accept partNumber without uploadId"
            throw .invalidArgument(why, name, name)
        case "partNumber":
            throw .invalidArgument("This operation does not accept partNumber", name, name)
        // If these were ignored, each page of a list would be the first one.
        case "continuation-token" where self == .listObjects, "start-after" where self == .listObjects:
            try Self.checkEmpty(item, because: "only supported in REST.GET.BUCKET with list-type=2")
        case "marker" where self == .listObjectsV2:
            try Self.checkEmpty(item, because: "unsupported with REST.GET.BUCKET in list-type=2")
        default:
            guard subresources.contains(name) || name == "annotationName" || value.isEmpty && !method.isRead else {
                return
            }
            throw .notImplemented("The parameter \(name) of \(self.name)")
        }
    }

    private static func checkEmpty(_ item: RequestTarget.Item, because why: String) throws(S3Error) {
        guard !item.value.isEmpty else { return }
        throw .invalidArgument("\(item.name) \(why)", item.name, item.value)
    }
}
