import StoreModel

/// Credential scope: the day, the region and the service in which a signature is valid.
package struct CredentialScope: Hashable, Sendable, CustomStringConvertible {
    package enum Service: String, Hashable, Sendable {
        case s3, sts
    }

    static let terminator = "aws4_request"

    /// Eight digits: `20130524`.
    package let date: String
    package let region: String
    package let service: Service

    package init(date: String, region: String, service: Service = .s3) {
        self.service = service
        self.date = date
        self.region = region
    }

    /// `20130524/us-east-1/s3/aws4_request`.
    package var description: String {
        "\(self.date)/\(self.region)/\(self.service.rawValue)/\(Self.terminator)"
    }

    /// Appends ``description`` as bytes.
    func write(into text: inout [UInt8]) {
        text.append(text: self.date)
        text.append(UInt8(ascii: "/"))
        text.append(text: self.region)
        text.append(literal: self.service == .s3 ? "/s3/aws4_request" : "/sts/aws4_request")
    }
}
