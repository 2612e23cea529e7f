import HTTPServer
import NIOCore
import NIOHTTP1
import S3Protocol

extension HTTPResponse {
    /// The HTML page for an error of a web site, in the form that S3 gives it; all text is escaped.
    ///
    /// Source: S3 User Guide, "Configuring a custom error document".
    static func errorPage(_ error: S3Error, requestID: String) -> HTTPResponse {
        let status = HTTPResponseStatus(statusCode: error.status)
        let title = "\(status.code) \(status.reasonPhrase)"
        let facts: [S3Error.Element] =
            [.init("Code", error.code.rawValue), .init("Message", error.message)] + error.elements
            + [.init("RequestId", requestID)]
        var writer = XMLWriter(declaration: false)
        writer.markup("<!DOCTYPE html>\n")
        writer.element("html") { writer in
            writer.element("head") { $0.element("title", title) }
            writer.element("body") { writer in
                writer.element("h1", title)
                writer.element("ul") { writer in
                    for fact in facts { writer.element("li", XMLWriter.printable("\(fact.name): \(fact.value)")) }
                }
            }
        }
        let headers: ResponseHeaders = [
            "Content-Type": "text/html; charset=utf-8", "Content-Security-Policy": "default-src 'none'",
            "X-Content-Type-Options": "nosniff", "x-amz-error-code": error.code.rawValue,
        ]
        return HTTPResponse(status, headers: headers, body: .bytes(ByteBuffer(bytes: writer.bytes)))
    }
}
