import ObjectStore
import S3Protocol
import StoreModel

extension GatewayRequest {
    /// The upload of the parameter `uploadId`.
    ///
    /// An invalid id names an upload that does not exist.
    ///
    /// - Precondition: the request names an object.
    func upload() throws(S3Error) -> UploadName {
        let text = self.target["uploadId"] ?? ""
        guard let id = UploadID(text) else { throw .noSuchUpload(text) }
        return UploadName(self.object, id)
    }

    func partNumber() throws(S3Error) -> PartNumber {
        try UploadParameters.partNumber(self.target["partNumber"] ?? "")
    }

    /// The subject of errors of an operation on an upload.
    var uploadSubject: ErrorSubject {
        var subject = self.subject
        subject.upload = self.target["uploadId"]
        return subject
    }
}
