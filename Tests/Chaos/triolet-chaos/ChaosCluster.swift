import Foundation
import NIOCore
import NIOHTTP1
import NIOPosix
import OutgoingHTTP
import Platform
import S3Client
import S3Protocol
import Synchronization

/// An error of the runner or its environment, not of the store.
struct ChaosError: Error, CustomStringConvertible {
    var description: String

    init(_ description: String) { self.description = description }
}

/// A node does not become ready although there are no faults.
struct NotReady: Error, CustomStringConvertible {
    let node: Int
    let reason: String

    var description: String { "n\(self.node) is not ready: \(self.reason)" }
}

/// A cluster of real processes, each behind a proxy.
final class ChaosCluster: Sendable {
    struct Ports: Sendable {
        let s3: Int
        let admin: Int
        let peer: Int
        let proxy: Int
    }

    private struct State {
        var processes: [Int: Process] = [:]
        var skews: [Int: Int] = [:]
        /// Node numbers by id, from the nodes' logs.
        var ids: [String: Int] = [:]
    }

    static let accessKey = "chaos"
    static let secretKey = "chaos-runner-secret-key"
    private static let adminToken = "chaos-runner-admin-token"
    /// Short intervals, so that a run can check that deleted data is removed.
    private static let quick = [
        "TRIOLET_TUNING_RELEASE_GRACE": "1s", "TRIOLET_TUNING_COLLECTION_INTERVAL": "1s",
        "TRIOLET_TUNING_ORPHAN_INTERVAL": "1s", "TRIOLET_TUNING_ORPHAN_AGE": "10s",
        "TRIOLET_TUNING_REPAIR_INTERVAL": "10s",
    ]

    /// The environment variable of a setting such as `s3.requests`.
    private static func variable(_ setting: String) -> String {
        "TRIOLET_" + setting.uppercased().replacing(".", with: "_")
    }

    let binary: String
    let directory: String
    let ports: [Ports]
    let links: Links
    let networks: Networks
    let environment: [String: String]
    private let dataDiskCount: Int
    private let portGuard: any Channel
    private let state = Mutex(State())

    var numbers: ClosedRange<Int> { 1...self.ports.count }

    /// Creates directories and configuration files; starts nothing.
    init(_ scenario: ChaosScenario, binary: String, directory: String, environment: [String: String]) async throws {
        self.binary = binary
        self.directory = directory
        self.dataDiskCount = scenario.dataDisks.count
        self.links = Links()
        self.networks = Networks(scenario, self.links)
        let (base, portGuard) = try await Self.reservePorts()
        self.portGuard = portGuard
        self.ports = stride(from: base, to: base + 4 * scenario.nodes, by: 4).map {
            Ports(s3: $0, admin: $0 + 1, peer: $0 + 2, proxy: $0 + 3)
        }
        var settings = scenario.settings
        if scenario.isEncrypted { settings["encryption.key_file"] = directory + "/keys" }
        self.environment = settings.reduce(into: environment) { all, setting in
            all[Self.variable(setting.key)] = setting.value
        }
        for number in self.numbers {
            try self.write(number, isSmall: scenario.disks[number] != nil || self.dataDiskCount > 0)
        }
    }

    deinit { self.portGuard.close(promise: nil) }

    /// Reserves a block of 100 ports by listening on its last one, as cluster/lib/ports.py does.
    ///
    /// The ports lie below those that Linux gives to outgoing connections, which could take the port of a killed node.
    private static func reservePorts() async throws -> (base: Int, portGuard: any Channel) {
        func listen(_ port: Int) async throws -> any Channel {
            try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton).serverChannelOption(
                .socketOption(.so_reuseaddr),
                value: 1
            ).bind(host: "127.0.0.1", port: port).get()
        }
        for base in stride(from: 20_000, to: 32_700, by: 100) {
            guard let portGuard = try? await listen(base + 99) else { continue }
            do {
                for port in base..<(base + 99) { try await listen(port).close() }
                return (base, portGuard)
            } catch { try await portGuard.close() }
        }
        throw ChaosError("no block of 100 ports is free between 20000 and 32700")
    }

    // MARK: Files

    func node(_ number: Int) -> String { self.directory + "/n\(number)" }
    func data(_ number: Int) -> String { self.node(number) + "/data" }
    func dataDisks(_ number: Int) -> [String] {
        (0..<self.dataDiskCount).map { self.node(number) + "/disk\($0 + 1)" }
    }

    func log(_ number: Int) -> String { self.node(number) + "/log" }

    /// The address for other nodes: the proxy, or the node itself with network namespaces.
    private func address(_ number: Int) -> String {
        let port = self.ports[number - 1]
        return "\(self.networks.host(number)):\(self.networks.isUsed ? port.peer : port.proxy)"
    }

    private func write(_ number: Int, isSmall: Bool) throws {
        try FileManager.default.createDirectory(atPath: self.data(number), withIntermediateDirectories: true)
        let port = self.ports[number - 1]
        let host = self.networks.host(number)
        let seeds = self.numbers.map { "\"\(self.address($0))\"" }.joined(separator: ", ")
        let disks = self.dataDisks(number).map { "\"\($0)\"" }.joined(separator: ", ")
        let small = isSmall ? "tuning: { disk_reserve: 16MiB }\n" : ""
        let settings = """
            node:
              name: n\(number)
              zone: n\(number)
              data: "\(self.data(number))"
              disks: [\(disks)]
              capacity: 1GiB
            s3: { listen: "\(host):\(port.s3)" }
            admin: { listen: "\(host):\(port.admin)", token: "\(Self.adminToken)" }
            peer:
              listen: "\(host):\(port.peer)"
              advertise: "\(self.address(number))"
              seeds: [\(seeds)]
              secret: "chaos-runner-peer-secret"
            root: { access_key: "\(Self.accessKey)", secret_key: "\(Self.secretKey)" }
            log: { format: json }
            \(small)
            """
        let path = self.node(number) + "/triolet.yaml"
        try settings.write(toFile: path, atomically: true, encoding: .utf8)
        try FileManager.default.setAttributes([.posixPermissions: 0o600], ofItemAtPath: path)
    }

    // MARK: Processes

    func isRunning(_ number: Int) -> Bool {
        self.state.withLock { $0.processes[number]?.isRunning ?? false }
    }

    func pid(_ number: Int) -> Int32? {
        self.state.withLock { state in
            state.processes[number].flatMap { $0.isRunning ? $0.processIdentifier : nil }
        }
    }

    /// Sets the skew of the node's wall clock from its next start; its monotonic clock stays correct.
    func setSkew(_ number: Int, seconds: Int) {
        self.state.withLock { $0.skews[number] = seconds }
    }

    /// Starts a node unless it is running.
    func start(_ number: Int) throws {
        guard !self.isRunning(number) else { return }
        let log = self.log(number)
        if !FileManager.default.fileExists(atPath: log) {
            _ = FileManager.default.createFile(atPath: log, contents: nil)
        }
        guard let output = FileHandle(forWritingAtPath: log) else {
            throw ChaosError("cannot write \(log)")
        }
        try output.seekToEnd()
        let command = [self.binary, "serve", "--config", self.node(number) + "/triolet.yaml"]
        let arguments = self.networks.prefix(number) + command
        let own = ProcessInfo.processInfo.environment.filter { !$0.key.hasPrefix("TRIOLET_") }
        var environment = own.merging(Self.quick) { $1 }.merging(self.environment) { $1 }
        if let skew = self.state.withLock({ $0.skews[number] }), skew != 0 {
            environment["LD_PRELOAD"] = Disks.clock
            environment["CHAOS_SKEW"] = "\(skew)"
        }
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments = arguments
        process.environment = environment
        process.standardInput = FileHandle.nullDevice
        process.standardOutput = output
        process.standardError = output
        try process.run()
        Children.add(process.processIdentifier)
        self.state.withLock { $0.processes[number] = process }
    }

    func send(_ signal: Int32, to number: Int) {
        if let pid = self.pid(number) { _ = kill(pid, signal) }
    }

    /// Waits until the node's process has ended.
    func waitForEnd(_ number: Int, within limit: Duration = .seconds(40)) async throws {
        let deadline = ContinuousClock.now + limit
        while self.isRunning(number) {
            guard ContinuousClock.now < deadline else {
                throw ChaosError("n\(number) does not end")
            }
            try await Task.sleep(for: .milliseconds(5))
        }
    }

    func end() async {
        for number in self.numbers { self.send(SIGKILL, to: number) }
        for number in self.numbers { try? await self.waitForEnd(number) }
    }

    // MARK: State

    func adminOrigin(_ number: Int) -> HTTPOrigin {
        HTTPOrigin(host: self.networks.host(number), port: self.ports[number - 1].admin)
    }

    /// Sends a request to a node's admin API.
    func admin(_ number: Int, _ target: String, _ method: HTTPMethod = .GET) async throws -> (status: Int, text: String)
    {
        var client = HTTPEndpoint(self.adminOrigin(number))
        client.idleTimeout = .seconds(10)
        // With network namespaces, requests do not come from the node's loopback address.
        let headers: HTTPHeaders = ["Authorization": "Bearer \(Self.adminToken)", "Content-Type": "application/json"]
        return try await client.fetch(target, method: method, headers: headers)
    }

    /// Why a node is not ready; nil if it is.
    func unreadiness(_ number: Int) async -> String? {
        guard self.isRunning(number) else { return "does not run" }
        do {
            let answer = try await self.admin(number, "/health/ready")
            return answer.status == 200 ? nil : answer.text
        } catch { return "does not answer" }
    }

    /// - Throws: ``NotReady`` after the timeout, or if the process has ended.
    func waitUntilReady(_ number: Int, within limit: Duration = .seconds(60)) async throws {
        let deadline = ContinuousClock.now + limit
        while let reason = await self.unreadiness(number) {
            guard self.isRunning(number) else {
                throw NotReady(node: number, reason: "it has ended: \(self.lastMessage(number))")
            }
            guard ContinuousClock.now < deadline else {
                throw NotReady(node: number, reason: "\(reason); see \(self.log(number))")
            }
            try await Task.sleep(for: .milliseconds(20))
        }
    }

    /// The program's last message, or the last line of its log.
    private func lastMessage(_ number: Int) -> String {
        let text = (try? String(contentsOfFile: self.log(number), encoding: .utf8)) ?? ""
        let lines = text.split(separator: "\n")
        return String(lines.last { $0.hasPrefix("triolet: ") } ?? lines.last ?? "nothing")
    }

    func client(_ number: Int, timeout: TimeAmount) -> S3Client {
        var client = S3Client(
            HTTPEndpoint(HTTPOrigin(host: self.networks.host(number), port: self.ports[number - 1].s3)),
            signer: RequestSigner(accessKey: Self.accessKey, secret: SecretKey(Self.secretKey), region: "local"),
            userAgent: "triolet-chaos",
            time: SystemTime()
        )
        client.http.idleTimeout = timeout
        return client
    }

    /// The sum of a metric over all its series.
    func metric(_ name: String, of number: Int) async throws -> Double {
        let text = try await self.admin(number, "/metrics").text
        return text.split(separator: "\n").reduce(0) { sum, line in
            guard line.hasPrefix(name + " ") || line.hasPrefix(name + "{"),
                let value = line.split(separator: " ").last.flatMap({ Double($0) })
            else { return sum }
            return sum + value
        }
    }

    /// Runs a command of the program that takes the admin token.
    func run(_ arguments: [String]) async throws -> String {
        let tokenFile = "\(self.directory)/admin.token"
        try Self.adminToken.write(toFile: tokenFile, atomically: false, encoding: .utf8)
        try FileManager.default.setAttributes([.posixPermissions: 0o600], ofItemAtPath: tokenFile)
        let process = Process()
        let pipe = Pipe()
        process.executableURL = URL(fileURLWithPath: self.binary)
        process.arguments = arguments + ["--token-file", tokenFile]
        process.standardOutput = pipe
        process.standardError = pipe
        try process.run()
        while process.isRunning { try await Task.sleep(for: .milliseconds(20)) }
        let text = String(decoding: pipe.fileHandleForReading.availableData, as: UTF8.self)
        guard process.terminationStatus == 0 else {
            throw ChaosError("triolet \(arguments.joined(separator: " ")): \(text)")
        }
        return text
    }

    // MARK: Proxies

    /// Serves the proxies until the task is cancelled.
    func serveLinks(isReady: @Sendable () -> Void) async throws {
        var servers: [(number: Int, server: ChaosProxy.Server)] = []
        for number in self.numbers {
            let port = self.ports[number - 1].proxy
            servers.append((number, try await ChaosProxy.listen(port: port)))
        }
        isReady()
        try await withThrowingDiscardingTaskGroup { group in
            for (number, server) in servers {
                let proxy = ChaosProxy(
                    node: number,
                    target: try SocketAddress(ipAddress: "127.0.0.1", port: self.ports[number - 1].peer),
                    links: self.links,
                    identify: { await self.number(of: $0) }
                )
                group.addTask { await proxy.serve(server) }
            }
        }
    }

    /// The number of the node with this id, from the logs.
    private func number(of id: String) async -> Int? {
        for _ in 0..<20 {
            if let number = self.state.withLock({ $0.ids[id] }) { return number }
            for number in self.numbers {
                let text = (try? String(contentsOfFile: self.log(number), encoding: .utf8)) ?? ""
                let mark = "\"node.id\":\""
                for range in text.ranges(of: mark) {
                    let found = String(text[range.upperBound...].prefix(32))
                    self.state.withLock { $0.ids[found] = number }
                }
            }
            if let number = self.state.withLock({ $0.ids[id] }) { return number }
            try? await Task.sleep(for: .milliseconds(20))
        }
        return nil
    }
}

/// Child processes and cleanup actions, for the end of the runner.
enum Children {
    private static let pids = Mutex<Set<Int32>>([])
    private static let cleanups = Mutex<[@Sendable () -> Void]>([])

    static func add(_ pid: Int32) { _ = self.pids.withLock { $0.insert(pid) } }

    /// Registers an action for a runner that ends by a signal; it must be idempotent.
    static func atEnd(_ cleanup: @escaping @Sendable () -> Void) {
        self.cleanups.withLock { $0.append(cleanup) }
    }

    static func end() {
        for pid in self.pids.withLock({ $0 }) { _ = kill(pid, SIGKILL) }
        for cleanup in self.cleanups.withLock({ $0 }) { cleanup() }
    }
}
