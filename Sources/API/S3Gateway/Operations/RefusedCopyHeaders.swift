import S3Protocol

/// Range headers that CopyObject does not support.
///
/// If they were ignored, the target would have other bytes than the client expects.
/// Source: responses of S3, and S3 API Reference, "CopyObject".
enum RefusedCopyHeaders {
    static func checkObject(_ headers: [HeaderField]) throws(S3Error) {
        if let text = Self.value("range", headers: headers) {
            throw .invalidArgument("RANGE is not supported in Copy!", "Range", text)
        }
        if let text = Self.value(CopySourceRange.header, headers: headers) {
            throw .invalidArgument("The specified header is not valid in this context", CopySourceRange.header, text)
        }
    }

    private static func value(_ name: String, headers: [HeaderField]) -> String? {
        headers.first(name).flatMap { $0.isEmpty ? nil : $0 }
    }
}
