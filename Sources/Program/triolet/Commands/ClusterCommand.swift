import ArgumentParser
import CommandSupport
import FoundationEssentials
import Glibc
import NodeSettings
import S3Protocol

/// Runs several nodes on this machine, for evaluation and tests.
struct ClusterCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cluster",
        abstract: "Run a cluster of several nodes on this machine.",
        verbs: [Up.self, Run.self, Down.self, Status.self, SignIn.self, Kill.self, Restart.self, Logs.self]
    )

    struct Location: ParsableArguments {
        @Option(help: "Directory of the cluster: settings, secrets, data and logs.") var directory = ClusterDirectory
            .standard

        func open() throws -> LocalCluster { try .open(ClusterDirectory(self.directory)) }
    }

    /// Size and ports of a new cluster.
    struct Shape: ParsableArguments {
        @Option(help: "Number of nodes (1 to \(ClusterPlan.nodesMax)). Default: 3, for the demo 4.") var nodes: Int?

        @Option(help: ArgumentHelp("S3 port of node 1; admin, peer and console follow, other nodes are 10 apart."))
        var basePort = 7_330

        @Flag(help: "Serve the web sites of buckets, on the port after that of the console.") var websites = false

        func validate() throws {
            if let nodes, !(1...ClusterPlan.nodesMax).contains(nodes) {
                throw ValidationError("invalid --nodes \(nodes) (valid: 1 to \(ClusterPlan.nodesMax))")
            }
            guard (1...65_000).contains(self.basePort) else {
                throw ValidationError("invalid --base-port \(self.basePort) (valid: 1 to 65000)")
            }
        }

        func openOrCreate(
            _ directory: ClusterDirectory,
            host: String? = nil,
            standardNodes: Int = 3
        ) throws -> LocalCluster {
            var plan = ClusterPlan(nodes: self.nodes ?? standardNodes, basePort: self.basePort, host: host)
            if self.websites { plan.servesWebsites = true }
            return try .openOrCreate(directory, plan: plan, environment: ProcessInfo.processInfo.environment)
        }
    }

    struct Up: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "up",
            abstract: "Start all nodes and wait until they are ready.",
            example: "cluster up --nodes 4"
        )

        @OptionGroup var location: Location
        @OptionGroup var shape: Shape

        func run() async throws {
            let cluster = try self.shape.openOrCreate(ClusterDirectory(self.location.directory))
            ProductVersion.warnIfUnoptimized()
            try await cluster.up()
            for line in cluster.addressLines() { Terminal.print(line) }
            Terminal.print("Sign in to the console with: \(try cluster.consoleHint())")
            Terminal.print("Configure aws, boto3 and other clients with: eval \"$(triolet env)\"")
        }
    }

    struct Down: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "down",
            abstract: "Stop all nodes.",
            example: "cluster down"
        )

        @OptionGroup var location: Location

        @Flag(help: "Then delete its data, settings and logs; other files in the directory stay.") var erase = false

        func run() async throws {
            let cluster = try self.location.open()
            await cluster.down()
            if self.erase, try !cluster.erase() {
                Terminal.print("The cluster is erased. \(cluster.directory.path) stays, with the files of others.")
            }
        }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "Show the state of all nodes. Exit code 3 unless all are ready.",
            example: "cluster status"
        )

        @OptionGroup var location: Location

        @Flag(help: "Print one JSON object per node.") var json = false

        func run() async throws {
            let cluster = try self.location.open()
            var areAllReady = true
            for number in cluster.plan.numbers {
                let state = await cluster.state(number)
                areAllReady = areAllReady && state == .ready
                let process = cluster.process(number)
                if self.json {
                    Terminal.print(
                        "{\"node\":\"n\(number)\",\"state\":\(JSONLine.quoted(state.text)),"
                            + "\"pid\":\(process?.id ?? 0),\"s3\":\"\(cluster.plan.s3(number))\","
                            + "\"admin\":\"\(cluster.plan.admin(number))\"}"
                    )
                } else {
                    let pid = process.map { "process \($0.id)" } ?? "no process"
                    Terminal.print("n\(number)  \(cluster.plan.s3(number))  \(pid)  \(state.text)")
                }
            }
            try ExitCode.degraded(if: !areAllReady)
        }
    }

    struct SignIn: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "console",
            abstract: "Print a link that signs in to the console as administrator.",
            example: "cluster console"
        )

        @OptionGroup var location: Location

        func run() async throws {
            let cluster = try self.location.open()
            Terminal.print(try cluster.consoleLink(cluster.runningNode ?? 1))
        }
    }

    struct Kill: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "kill",
            abstract: "Kill a node (SIGKILL), as a crash does.",
            example: "cluster kill 2"
        )

        @OptionGroup var location: Location
        @Argument(help: "Number of the node, from 1.") var number: Int

        func run() async throws {
            let cluster = try self.location.open()
            try cluster.check(self.number)
            guard let process = cluster.process(self.number) else {
                throw Failure("node n\(self.number) is not running")
            }
            process.send(SIGKILL)
            guard await process.ended(within: .seconds(5)) else {
                throw Failure("node n\(self.number) (process \(process.id)) is still running")
            }
        }
    }

    struct Restart: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "restart",
            abstract: "Restart a node and wait until it is ready.",
            example: "cluster restart 2"
        )

        @OptionGroup var location: Location
        @Argument(help: "Number of the node, from 1.") var number: Int

        func run() async throws {
            let cluster = try self.location.open()
            try cluster.check(self.number)
            await cluster.stop(self.number)
            try cluster.start(self.number)
            try await cluster.waitUntilReady(self.number)
        }
    }

    struct Logs: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "logs",
            abstract: "Print the last log lines of one or all nodes.",
            example: "cluster logs 2 --lines 20"
        )

        @OptionGroup var location: Location
        @Argument(help: "Number of the node, from 1.") var number: Int?
        @Option(help: "Lines per node.") var lines = 50

        func run() async throws {
            let cluster = try self.location.open()
            if let number = self.number { try cluster.check(number) }
            for number in self.number.map({ $0...$0 }) ?? cluster.plan.numbers {
                Terminal.print("== n\(number): \(cluster.directory.log(number))")
                Terminal.print(cluster.lastLines(number, count: self.lines))
            }
        }
    }
}
