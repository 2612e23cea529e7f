import Dispatch
import Glibc
package import NIOCore
import Synchronization

/// Resolves host names so that a silent name server delays as little as possible.
///
/// SwiftNIO runs all look-ups of an event loop in one serial queue, and cancels none, so one name that hangs stops all
/// connections. Here each name has its own thread and one look-up at a time, and keeps its last addresses.
///
/// Source: docs/protocol/network.md, "Names".
package final class HostNames: Sendable {
    /// Returns the IP addresses of a name, or none; it blocks.
    package typealias LookUp = @Sendable (String) -> [String]

    private struct Entry {
        var addresses: [String] = []
        /// The look-up in progress.
        var running: (since: NIODeadline, result: EventLoopFuture<[String]>)?
        /// When the last look-up ended, if it has failed or was slow.
        var troubleAt: NIODeadline?

        func hasTrouble(since time: NIODeadline, at now: NIODeadline) -> Bool {
            self.troubleAt.map { $0 >= time } == true || self.running.map { now - $0.since >= HostNames.slow } == true
        }
    }

    package static let shared = HostNames(lookUp: HostNames.systemAddresses(of:))

    /// A look-up that takes this long is slow.
    private static let slow = TimeAmount.seconds(1)
    /// How long a name with known addresses waits for newer ones.
    private static let grace = TimeAmount.milliseconds(250)
    /// Bounds the entries, and so the threads; a cluster has fewer nodes, webhooks and remotes.
    private static let namesMax = 2_048

    private let lookUp: LookUp
    private let entries = Mutex<[String: Entry]>([:])

    package init(lookUp: @escaping LookUp) { self.lookUp = lookUp }

    /// The last addresses of each name that has had any.
    package var known: [String: [String]] {
        self.entries.withLock { $0.mapValues(\.addresses).filter { !$1.isEmpty } }
    }

    /// The names whose look-up is slow now, or was slow or has failed in the last minute; sorted.
    package var troubled: [String] {
        let now = NIODeadline.now()
        return self.entries.withLock { $0.filter { $1.hasTrouble(since: now - .seconds(60), at: now) }.keys.sorted() }
    }

    /// Takes the addresses that an earlier process has known.
    package func restore(_ known: [String: [String]]) {
        self.entries.withLock { entries in
            for (host, addresses) in known.prefix(Self.namesMax / 2) { entries[host] = Entry(addresses: addresses) }
        }
    }

    /// Whether the look-up of a name is slow now, or the last one was slow or has failed.
    package func hasTrouble(_ host: String) -> Bool {
        self.entries.withLock { $0[host]?.hasTrouble(since: .distantPast, at: .now()) == true }
    }

    /// The addresses of a name: the present ones if they come soon, or else the last ones; it never fails.
    ///
    /// Last addresses may belong to another machine by now, so the caller has to authenticate what answers there.
    package func addresses(of host: String, on loop: any EventLoop) -> EventLoopFuture<[String]> {
        let last = self.entries.withLock { $0[host]?.addresses ?? [] }
        let waits = !self.hasTrouble(host)
        let present = self.resolve(host, on: loop)
        guard !last.isEmpty else { return present }
        guard waits else { return loop.makeSucceededFuture(last) }
        return present.orEmpty(after: Self.grace).map { $0.isEmpty ? last : $0 }
    }

    /// Begins a look-up, or joins the one in progress; the result is empty if it fails.
    package func resolve(_ host: String, on loop: any EventLoop) -> EventLoopFuture<[String]> {
        self.entries.withLock { entries in
            if let running = entries[host]?.running { return running.result.hop(to: loop) }
            if entries[host] == nil, entries.count >= Self.namesMax {
                guard let idle = entries.first(where: { $1.running == nil }) else {
                    return loop.makeSucceededFuture([])
                }
                entries[idle.key] = nil
            }
            let (since, promise) = (NIODeadline.now(), loop.makePromise(of: [String].self))
            entries[host, default: Entry()].running = (since, promise.futureResult)
            // A queue of its own gets a thread, however many others are blocked.
            DispatchQueue(label: "triolet.names").async {
                let found = self.lookUp(host)
                let now = NIODeadline.now()
                self.entries.withLock { entries in
                    entries[host]?.running = nil
                    entries[host]?.troubleAt = found.isEmpty || now - since >= Self.slow ? now : nil
                    if !found.isEmpty { entries[host]?.addresses = found }
                }
                promise.succeed(found)
            }
            return promise.futureResult
        }
    }

    /// The host that a server binds: `::` stands for all addresses, also on a kernel without IPv6.
    package static func listening(on host: String) -> String {
        guard host == "::" else { return host }
        let probe = socket(AF_INET6, Int32(SOCK_STREAM.rawValue), 0)
        guard probe >= 0 else { return errno == EAFNOSUPPORT ? "0.0.0.0" : host }
        close(probe)
        return host
    }

    private static func systemAddresses(of host: String) -> [String] {
        var hints = unsafe addrinfo()
        unsafe hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        guard unsafe getaddrinfo(host, nil, &hints, &list) == 0 else { return [] }
        defer { unsafe freeaddrinfo(list) }
        var addresses: [String] = []
        var next = unsafe list
        while let info = unsafe next?.pointee {
            var text = [CChar](repeating: 0, count: Int(NI_MAXHOST))
            if unsafe getnameinfo(info.ai_addr, info.ai_addrlen, &text, socklen_t(NI_MAXHOST), nil, 0, NI_NUMERICHOST)
                == 0
            {
                addresses.append(String(decoding: text.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self))
            }
            unsafe next = info.ai_next
        }
        return addresses
    }
}

extension EventLoopFuture<[String]> {
    /// The addresses, or none if they have not come within `timeout`.
    package func orEmpty(after timeout: TimeAmount) -> EventLoopFuture<[String]> {
        // Only the first result of a promise counts.
        let promise = self.eventLoop.makePromise(of: [String].self)
        let timer = self.eventLoop.scheduleTask(in: timeout) { promise.succeed([]) }
        self.whenSuccess { addresses in
            timer.cancel()
            promise.succeed(addresses)
        }
        return promise.futureResult
    }
}
