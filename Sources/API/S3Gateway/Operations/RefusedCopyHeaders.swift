import S3Protocol

/// Range headers that a copy does not support.
///
/// If they were ignored, the target would have other bytes than the client expects.
/// Source: responses of S3, and S3 API Reference, "CopyObject" and "UploadPartCopy".
enum RefusedCopyHeaders {
    static func checkObject(_ headers: [HeaderField]) throws(S3Error) {
        if let text = Self.value("range", headers: headers) {
            throw .invalidArgument("RANGE is not supported in Copy!", "Range", text)
        }
        if let text = Self.value(CopySourceRange.header, headers: headers) {
            throw Self.misplaced(CopySourceRange.header, value: text)
        }
    }

    /// UploadPartCopy has its range in `x-amz-copy-source-range`.
    static func checkPart(_ headers: [HeaderField]) throws(S3Error) {
        if let text = Self.value("range", headers: headers) {
            throw Self.misplaced("Range", value: text)
        }
    }

    private static func value(_ name: String, headers: [HeaderField]) -> String? {
        headers.first(name).flatMap { $0.isEmpty ? nil : $0 }
    }

    private static func misplaced(_ name: String, value: String) -> S3Error {
        .invalidArgument("The specified header is not valid in this context", name, value)
    }
}
