import Administration
import CommandSupport
import FoundationEssentials
import Glibc
import NIOCore
import NodeSettings
import OutgoingHTTP
import Platform
import StoreModel

/// A cluster of several node processes on this machine.
struct LocalCluster: Sendable {
    let directory: ClusterDirectory
    let plan: ClusterPlan
    let root: NodeConfiguration.RootKey

    /// Opens the cluster of a directory.
    static func open(_ directory: ClusterDirectory) throws -> LocalCluster {
        guard let data = FileManager.default.contents(atPath: directory.plan) else {
            if unsafe access(directory.plan, R_OK) != 0, errno == EACCES {
                throw Failure("cannot read \(directory.plan): \(SystemError(EACCES))")
            }
            throw Failure("no cluster in \(directory.path) (create one with: triolet cluster up)")
        }
        let plan: ClusterPlan
        do {
            plan = try JSONDecoder().decode(ClusterPlan.self, from: data)
        } catch { throw Failure("cannot read \(directory.plan): \(error)") }
        return LocalCluster(
            directory: directory,
            plan: plan,
            root: .init(
                accessKey: try SecretFile.read(directory.accessKey).text,
                secretKey: try SecretFile.read(directory.secretKey)
            )
        )
    }

    /// Opens the cluster of a directory, or creates one.
    ///
    /// A new cluster gets the root key of the environment, or a generated one.
    static func openOrCreate(
        _ directory: ClusterDirectory,
        plan: ClusterPlan,
        environment: [String: String]
    ) throws -> LocalCluster {
        let files = FileManager.default
        try files.createDirectory(
            atPath: directory.path,
            withIntermediateDirectories: true,
            attributes: [.posixPermissions: 0o700]
        )
        let lock = try self.lock(directory)
        defer { extendLifetime(lock) }
        if files.fileExists(atPath: directory.plan) {
            let cluster = try self.open(directory)
            return plan.servesWebsites == true ? try cluster.servingWebsites() : cluster
        }
        try self.checkUnused(directory, by: plan)
        // A stored plan keeps its ports, so it is stored only if they are free.
        for number in plan.numbers { try self.checkPorts(of: number, in: plan) }
        let given = environment["TRIOLET_ROOT_ACCESS_KEY"]
        let accessKey = Secret(given ?? AccessKey.randomID())
        var secretKey = SecretFile.random(40)
        if given != nil {
            if let text = environment["TRIOLET_ROOT_SECRET_KEY"] {
                secretKey = Secret(text)
            } else if let file = environment["TRIOLET_ROOT_SECRET_KEY_FILE"] {
                secretKey = try SecretFile.read(file)
            } else {
                throw Failure(
                    "TRIOLET_ROOT_ACCESS_KEY needs TRIOLET_ROOT_SECRET_KEY_FILE" + " or TRIOLET_ROOT_SECRET_KEY",
                    .usage
                )
            }
        }
        var plan = plan
        for (path, secret) in [
            (directory.accessKey, accessKey),
            (directory.secretKey, secretKey),
            (directory.peerSecret, SecretFile.random(43)),
            (directory.adminToken, SecretFile.random(43)),
        ] {
            if files.fileExists(atPath: path) {
                plan.givenSecrets = (plan.givenSecrets ?? []) + [URL(filePath: path).lastPathComponent]
            } else {
                try SecretFile.create(path, secret.text)
            }
        }
        // Last: this file marks the cluster as complete.
        try JSONEncoder().encode(plan).write(to: URL(fileURLWithPath: directory.plan))
        return try self.open(directory)
    }

    /// Stores in the plan that the nodes serve web sites; they have to be stopped for that.
    private func servingWebsites() throws -> LocalCluster {
        var plan = self.plan
        guard plan.servesWebsites != true else { return self }
        guard plan.numbers.allSatisfy({ self.process($0) == nil }) else {
            throw Failure(
                "the cluster runs without web sites: stop it with triolet cluster down, and repeat this",
                .usage
            )
        }
        plan.servesWebsites = true
        try JSONEncoder().encode(plan).write(to: URL(fileURLWithPath: self.directory.plan), options: .atomic)
        return try Self.open(self.directory)
    }

    /// Waits until no other command creates this cluster or starts one of its nodes.
    ///
    /// The lock lasts as long as the returned file.
    private static func lock(_ directory: ClusterDirectory) throws -> PlainFile {
        do {
            let file = try PlainFile(directory.path, O_RDONLY | O_DIRECTORY)
            // A file system without locks still serves one command at a time.
            flock(file.descriptor, LOCK_EX)
            return file
        } catch { throw Failure("cannot open \(directory.path): \(error)") }
    }

    // MARK: Nodes

    /// The running process of a node.
    func process(_ number: Int) -> ChildProcess? {
        ChildProcess(file: self.directory.process(number)).flatMap { $0.isRunning ? $0 : nil }
    }

    /// The number of the first node that runs.
    var runningNode: Int? { self.plan.numbers.first { self.process($0) != nil } }

    /// Starts a node unless it is running.
    func start(_ number: Int) throws {
        let lock = try Self.lock(self.directory)
        defer { extendLifetime(lock) }
        guard self.process(number) == nil else { return }
        try Self.checkPorts(of: number, in: self.plan)
        try FileManager.default.createDirectory(atPath: self.directory.node(number), withIntermediateDirectories: true)
        try self.plan.settings(of: number, in: self.directory, accessKey: self.root.accessKey).write(
            toFile: self.directory.settings(number),
            atomically: true,
            encoding: .utf8
        )
        let log = self.directory.log(number)
        // These are flags, so that the file stays valid for release 0.2.0.
        let console = SocketName(host: self.plan.host ?? "127.0.0.1", port: self.plan.console(number).port)
        _ = try self.adminToken()
        var flags = ["--console-listen", "\(console)"]
        if let website = self.plan.website(number) {
            flags += ["--website-listen", "\(SocketName(host: console.host, port: website.port))"]
        }
        let child: ChildProcess?
        do {
            child = try ChildProcess.start(
                URL(fileURLWithPath: "/proc/self/exe").resolvingSymlinksInPath().path,
                ["serve", "--config", self.directory.settings(number)] + flags,
                environment: Self.environment(ProcessInfo.processInfo.environment),
                output: try PlainFile(log, O_WRONLY | O_CREAT | O_APPEND)
            )
        } catch { throw Failure("cannot start node n\(number) with its log \(log): \(error)") }
        guard let child else {
            throw Failure("node n\(number) ended at once:\n\(self.lastLines(number, count: 20))")
        }
        try child.remember(in: self.directory.process(number))
    }

    /// Waits until the node is ready.
    ///
    /// - Throws: ``Failure`` if it exits, needs an operator, or is not ready after `limit`.
    func waitUntilReady(_ number: Int, within limit: Duration = .seconds(60)) async throws {
        let deadline = ContinuousClock.now + limit
        while true {
            switch await self.state(number) {
            case .ready: return
            case .notReady(let reason) where reason.contains(NodeStartup.notMember):
                throw Failure(
                    "node n\(number) is \(reason)\n"
                        + "If its data directory is lost, replace the old node by this one:"
                        + " triolet layout replace n\(number) --admin \(self.otherAdmin(number))",
                    .degraded
                )
            case .down:
                throw Failure("node n\(number) ended:\n\(self.lastLines(number, count: 20))")
            case .notReady(let reason):
                guard ContinuousClock.now < deadline else {
                    throw Failure(
                        "timed out after \(DurationText.setting(limit)) waiting for node" + " n\(number): \(reason)\n"
                            + self.lastLines(number, count: 20),
                        .degraded
                    )
                }
            }
            try await Task.sleep(for: .milliseconds(50))
        }
    }

    private static func checkPorts(of number: Int, in plan: ClusterPlan) throws {
        let addresses = [plan.s3, plan.admin, plan.peer, plan.console, plan.website].compactMap { $0(number) }
        guard let address = addresses.first(where: self.isTaken) else { return }
        throw Failure(
            "cannot start node n\(number): another program listens on \(address) (find it with:"
                + " ss -ltnp; a new cluster takes other ports with --base-port)"
        )
    }

    /// Whether a program listens at an address: it would answer for the node.
    private static func isTaken(_ address: SocketName) -> Bool {
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        defer { close(descriptor) }
        var reuses: Int32 = 1
        unsafe setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &reuses, socklen_t(MemoryLayout<Int32>.size))
        guard let address = try? SocketAddress(ipAddress: address.host, port: address.port) else { return false }
        return unsafe address.withSockAddr {
            unsafe bind(descriptor, $0, socklen_t($1)) != 0 && errno == EADDRINUSE
        }
    }

    /// The admin address of another node.
    private func otherAdmin(_ number: Int) -> SocketName {
        self.plan.admin(self.plan.numbers.first { $0 != number } ?? number)
    }

    /// Sends SIGTERM, and SIGKILL if the node still runs after `limit`.
    func stop(_ number: Int, within limit: Duration = .seconds(40)) async {
        guard let process = self.process(number) else { return }
        process.send(SIGTERM)
        if await !process.ended(within: limit) {
            process.send(SIGKILL)
            _ = await process.ended(within: .seconds(5))
        }
        // The file may be gone already.
        try? FileManager.default.removeItem(atPath: self.directory.process(number))
    }

    // MARK: State and logs

    enum NodeState: Hashable, Sendable {
        case down
        case notReady(String)
        case ready
    }

    func state(_ number: Int) async -> NodeState {
        guard self.process(number) != nil else { return .down }
        do {
            let answer = try await HTTPEndpoint.admin(self.plan.admin(number)).fetch("/health/ready")
            if answer.status == 200 { return .ready }
            return .notReady(answer.text.trimmed())
        } catch { return .notReady("no response from its admin port") }
    }

    /// The last lines of a node's log, of its last 256 KiB.
    func lastLines(_ number: Int, count: Int) -> String {
        guard let file = try? PlainFile(self.directory.log(number), O_RDONLY), let size = try? file.status().bytes
        else { return "" }
        let bytesMax = 256 << 10
        lseek(file.descriptor, off_t(size) - off_t(min(size, UInt64(bytesMax))), SEEK_SET)
        let bytes = (try? file.read(upTo: bytesMax)) ?? []
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
        return lines.suffix(count).joined(separator: "\n")
    }

    /// This process's environment without settings that differ between nodes.
    static func environment(_ environment: [String: String]) -> [String: String] {
        let own = ["NODE", "S3_LISTEN", "ADMIN", "PEER", "CLUSTER", "ROOT", "CONFIG"]
        return environment.filter { name, _ in
            !own.contains { name == "TRIOLET_\($0)" || name.hasPrefix("TRIOLET_\($0)_") }
        }
    }
}
