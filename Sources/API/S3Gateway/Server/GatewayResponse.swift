package import HTTPServer
import NIOCore
package import NIOHTTP1
package import S3Protocol

/// The response of an operation.
package enum GatewayResponse {
    /// A response to be sent.
    case whole(HTTPResponse)
    /// The operation has sent the response; `error` is that of its body.
    case sent(bytes: UInt64, error: S3Error?)

    /// An XML document.
    package static func xml(_ document: [UInt8], headers: ResponseHeaders = [:]) -> GatewayResponse {
        var headers = headers
        headers.add(name: "Content-Type", value: "application/xml")
        return .whole(HTTPResponse(.ok, headers: headers, body: .bytes(ByteBuffer(bytes: document))))
    }

    /// `length` bytes that are read while the response is sent.
    static func stream(
        _ status: HTTPResponseStatus,
        headers: ResponseHeaders,
        _ body: any ResponseStream,
        length: UInt64
    ) -> GatewayResponse {
        .whole(HTTPResponse(status, headers: headers, body: .stream(length: length, body)))
    }

    package static func empty(_ status: HTTPResponseStatus, headers: ResponseHeaders = [:]) -> GatewayResponse {
        .whole(HTTPResponse(status, headers: headers))
    }
}

extension S3Error {
    /// The XML body of an error response.
    ///
    /// It never has a namespace: clients take such a root element for success.
    func document(requestID: String, hostID: String) -> [UInt8] {
        XMLWriter.document("Error", namespace: nil) { writer in
            self.write(into: &writer, requestID, hostID)
        }
    }

    func write(into writer: inout XMLWriter, _ requestID: String, _ hostID: String) {
        writer.element("Code", self.code.rawValue)
        // Replaces characters that XML cannot have: the message must stay parseable.
        writer.element("Message", XMLWriter.printable(self.message))
        for element in self.elements {
            writer.element(element.name, XMLWriter.printable(element.value))
        }
        writer.element("RequestId", requestID)
        writer.element("HostId", hostID)
    }
}
