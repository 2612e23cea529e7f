import S3Protocol
import StoreModel

@testable import S3Gateway

/// HTML forms: a byte for cuts, the content type, a line feed, the body; or `{` and a JSON policy.
///
/// * Cuts between reads change neither fields, file nor the error.
/// * Fields are unique and have at most their maximum size.
/// * A policy refuses everything if it has expired, and any field without a condition.
enum FormTarget {
    private struct Decoded: Equatable {
        var fields: [HeaderField] = []
        var filename: String?
        var file: [UInt8] = []
        var failure: S3Error?
    }

    static func check(_ bytes: [UInt8]) throws {
        if bytes.first == 0x7B {
            try Self.checkPolicy(Base64.text(bytes), [])
            return
        }
        var input = FuzzInput(bytes)
        let cuts = input.byte()
        let type = input.line()
        guard let decoder = try? FormDecoder(contentType: type) else { return }
        let whole = Self.decode(decoder, input.bytes, cuts: 0)
        let cut = Self.decode(decoder, input.bytes, cuts: cuts)
        try require(whole == cut, "cuts change the form: \(whole), \(cut)")
        let names = whole.fields.map(\.name)
        try require(Set(names).count == names.count, "duplicate field: \(names)")
        try require(names.count <= FormDecoder.fieldsMax, "too many fields")
        let size = whole.fields.reduce(0) { $0 + $1.value.utf8.count }
        try require(size <= FormDecoder.fieldsBytes, "the fields are too large")
        guard whole.failure == nil else { return }
        try Self.checkForm(whole)
    }

    private static func checkForm(_ decoded: Decoded) throws {
        if let form = try? PostForm(decoded.fields, filename: decoded.filename) {
            if case .redirect(let text) = form.success {
                let isSafe = text.utf8.allSatisfy { $0 >= 0x20 && $0 != 0x7F }
                try require(isSafe, "unsafe: \(text)")
            }
            try Self.checkPolicy(decoded.fields.first("policy") ?? "", form.fields)
        }
        guard let claim = try? FormClaim.find(in: decoded.fields) else { return }
        let key = SigningKey(SecretKey("unknown"), claim.scope)
        try require((try? claim.verify(with: key)) == nil, "a signature with an unknown secret is accepted")
    }

    private static func checkPolicy(_ text: String, _ fields: [HeaderField]) throws {
        guard let policy = try? PostPolicy(parsing: text), let bucket = BucketName("photos") else { return }
        let late = CalendarTime(seconds: policy.expiration.seconds + 1)
        let isLate = (try? policy.check(fields, bucket: bucket, at: late)) != nil
        try require(!isLate, "an expired policy is accepted")
        let extra = fields + [HeaderField("x-amz-meta-surely-not-there", "")]
        let time = policy.expiration
        guard let sizes = try? policy.check(fields, bucket: bucket, at: time) else { return }
        try require(sizes.upperBound <= max(Limit.objectBytes, sizes.lowerBound), "the policy allows any size")
        let isExtra = (try? policy.check(extra, bucket: bucket, at: time)) != nil
        try require(!isExtra, "a field without a condition is accepted")
    }

    private static func decode(_ decoder: FormDecoder, _ body: [UInt8], cuts: UInt8) -> Decoded {
        var decoder = decoder
        var decoded = Decoded()
        do throws(S3Error) {
            try Cuts.feed(body, cuts) { piece throws(S3Error) in
                let step = try Self.step(&decoder, piece)
                decoded.file += decoder.delimiter[..<step.held]
                decoded.file += piece[step.content]
                return step.consumed
            }
            try decoder.finish()
        } catch { decoded.failure = error }
        decoded.fields = decoder.fields
        decoded.filename = decoder.filename
        return decoded
    }

    private static func step(_ decoder: inout FormDecoder, _ piece: [UInt8]) throws(S3Error) -> FormDecoder.Step {
        let result = unsafe piece.withUnsafeBytes { bytes in
            Result { () throws(S3Error) in try unsafe decoder.decode(bytes) }
        }
        return try result.get()
    }
}
