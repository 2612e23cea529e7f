import StoreModel

/// Credential scope: the day and the region in which a signature is valid.
package struct CredentialScope: Hashable, Sendable, CustomStringConvertible {
    package static let service = "s3"
    static let terminator = "aws4_request"

    /// Eight digits: `20130524`.
    package let date: String
    package let region: String

    package init(date: String, region: String) {
        self.date = date
        self.region = region
    }

    /// `20130524/us-east-1/s3/aws4_request`.
    package var description: String {
        "\(self.date)/\(self.region)/\(Self.service)/\(Self.terminator)"
    }

    /// Appends ``description`` as bytes.
    func write(into text: inout [UInt8]) {
        text.append(text: self.date)
        text.append(UInt8(ascii: "/"))
        text.append(text: self.region)
        text.append(literal: "/s3/aws4_request")
    }
}
