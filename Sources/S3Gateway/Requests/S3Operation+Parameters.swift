import HTTPServer
import NIOHTTP1
import S3Protocol

extension S3Operation {
    /// Rejects a parameter that may select another operation; other unknown ones are ignored, as in
    /// S3.
    ///
    /// New operations of S3 are parameters without a value: a store that ignores the one of `PUT
    /// /bucket/key?annotation` replaces the object by its annotation.
    func check(_ item: RequestTarget.Item, _ method: HTTPMethod) throws(S3Error) {
        let (name, value) = (item.name, item.value)
        // Names with the prefix x- are headers, parameters of the signature, or the client's own.
        if self.parameters.contains(name) || name.lowercased().hasPrefix("x-") { return }
        switch (self, name) {
        case (_, "versionId"):
            throw .invalidArgument("This operation does not accept a version-id.", name, value)
        case (.putObject, "partNumber"), (.copyObject, "partNumber"):
            let why = "This operation does not accept partNumber without uploadId"
            throw .invalidArgument(why, name, name)
        case (_, "partNumber"):
            throw .invalidArgument("This operation does not accept partNumber", name, name)
        // If these were ignored, each page of a list would be the first one.
        case (.listObjects, "continuation-token"), (.listObjects, "start-after"):
            try Self.checkEmpty(item, "only supported in REST.GET.BUCKET with list-type=2")
        case (.listObjectsV2, "marker"):
            try Self.checkEmpty(item, "unsupported with REST.GET.BUCKET in list-type=2")
        default:
            guard
                Subresource.all.contains(name) || name == "annotationName"
                    || value.isEmpty && !method.isRead
            else { return }
            throw .notImplemented("The parameter \(name) of \(self.rawValue)")
        }
    }

    private static func checkEmpty(
        _ item: RequestTarget.Item,
        _ why: String
    ) throws(S3Error) {
        guard !item.value.isEmpty else { return }
        throw .invalidArgument("\(item.name) \(why)", item.name, item.value)
    }
}
