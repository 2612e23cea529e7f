import HTTPServer
import Runtime
import S3Protocol
import StoreModel
import Synchronization

/// Request id and host id of a response.
package struct ResponseIdentity {
    /// The request id of the log lines that all nodes write for the request.
    let context: RequestContext
    /// `x-amz-request-id`: the same id as text, 16 hexadecimal digits.
    package let requestID: String
    let hostID: String

    init(_ random: any RandomSource) {
        self.context = RequestContext(id: random.next())
        self.requestID = self.context.description
        self.hostID = Hexadecimal.text(high: random.next(), low: random.next())
    }

    /// Adds the headers that all responses have.
    func addHeaders(to headers: inout ResponseHeaders, server: String, date: String) {
        headers.add(name: "x-amz-request-id", value: self.requestID)
        headers.add(name: "x-amz-id-2", value: self.hostID)
        headers.add(name: "Date", value: date)
        headers.add(name: "Server", value: server)
    }
}

/// The value of the `Date` header, formatted once a second.
final class DateHeader: Sendable {
    private let last = Mutex<(time: CalendarTime, text: String)?>(nil)

    func text(at now: CalendarTime) -> String {
        self.last.withLock { last in
            if let last, last.time == now { return last.text }
            let text = now.httpDate
            last = (now, text)
            return text
        }
    }
}
