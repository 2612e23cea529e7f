import CommandSupport
import FoundationEssentials
import Glibc
import HTTPServer
import Logging
import Metrics
import NIOCore
import NodeSettings
import Platform
import Runtime
import S3Protocol
import Synchronization

extension AuditLog {
    /// The longest `detail` and the longest other text of a line, in bytes.
    private static let textBytesMax = (detail: 32 << 10, other: 1 << 10)

    /// A log in JSON, whatever the level and the format of the node's log are.
    ///
    /// A line that cannot be appended to the file goes to standard error.
    ///
    /// - Throws: if the file cannot be opened for another reason than a full disk.
    convenience init(file path: String?, node: String, time: any TimeSource) throws(Failure) {
        do throws(SystemError) {
            if let path { try Self.append([], to: path) }
        } catch {
            guard error.number == ENOSPC else {
                throw Failure("cannot write to log.audit_file, \(path ?? ""): \(error)", .usage)
            }
        }
        let writing = Mutex(())
        let suppressed = Counter(label: "audit_suppressed_total")
        self.init(time: time) {
            suppressed.increment()
        } write: { event in
            let lines = ([nil] + event.changes).flatMap {
                Self.line(of: event, change: $0, node: node)
            }
            if let path, writing.withLock({ _ in (try? Self.append(lines, to: path)) != nil }) {
                return
            }
            LogOutput.standardError.add(lines, isUrgent: true)
        }
    }

    /// Opens the file anew, so that it can be rotated without a signal; leaves no partial line.
    private static func append(_ line: [UInt8], to path: String) throws(SystemError) {
        let file = try PlainFile(path, O_WRONLY | O_APPEND | O_CREAT)
        let size = try file.status().bytes
        do throws(SystemError) { try file.write(line) } catch {
            ftruncate(file.descriptor, off_t(size))
            throw error
        }
    }

    /// The line of the request, or that of one entry which it has changed.
    private static func line(of event: AuditEvent, change: AuditEvent.Change?, node: String) -> [UInt8] {
        var line = JSONLine(milliseconds: Date().milliseconds)
        func add(_ name: String, _ text: String, bytesMax: Int = Self.textBytesMax.other) {
            line.add(name, text: String(decoding: text.utf8.prefix(bytesMax), as: UTF8.self))
        }
        line.add(.info, "audit", node: node, component: "audit")
        add("actor", event.actor ?? "unknown")
        add("action", event.action)
        add("target", event.target)
        if let change {
            add("entry", change.entry)
            add("change", change.kind.rawValue)
            // The record of all keys and identities bounds the values.
            line.add("detail", text: change.values)
        } else {
            add("detail", event.detail, bytesMax: Self.textBytesMax.detail)
        }
        add("access_key", event.accessKey)
        add("role", event.role)
        add("remote", event.client.socket?.ipAddress ?? "unknown")
        line.add("status", signed: event.status)
        add("error", event.error)
        if event.suppressed > 0 { line.add("suppressed", signed: event.suppressed) }
        return line.finish()
    }
}
