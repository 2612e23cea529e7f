import AdminAPI
import Administration
import ArgumentParser
import CommandSupport
import NodeSettings

/// Administration of the disks of nodes.
struct DiskCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "disk",
        abstract: "List the disks of all nodes; add, drain and forget disks.",
        verbs: [List.self, Add.self, Drain.self, Forget.self],
        defaultVerb: List.self
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the disks of the nodes. Exit code 3 if one has failed, or a node does not respond.",
            example: "disk list"
        )

        @OptionGroup var port: AdminOption

        func run() async throws {
            let disks = try await self.port.call(Endpoints.disks).disks
            try DiskCommand.print(disks, to: self.port)
            let members = try await self.port.call(Endpoints.nodes).nodes.filter { $0.capacityBytes > 0 }
            let absent = members.map(\.name).filter { name in !disks.contains { $0.node == name } }
            guard absent.isEmpty else {
                throw Failure("the list lacks the disks of \(absent.sorted().joined(separator: ", "))", .degraded)
            }
            try ExitCode.degraded(if: disks.contains { $0.state == .failed })
        }
    }

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Begin to use empty directories of the setting node.disks; mount them first.",
            example: "disk add /mnt/disk2 --node n1"
        )

        @OptionGroup var disks: Selection

        func run() async throws { try await self.disks.run(.add) }
    }

    struct Drain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "drain",
            abstract: "Start to move all chunks of disks to the other disks of their node.",
            example: "disk drain /mnt/disk1 --node n1"
        )

        @OptionGroup var disks: Selection

        func run() async throws { try await self.disks.run(.drain) }
    }

    struct Forget: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "forget",
            abstract: "Give up disks that have failed or are drained.",
            example: "disk forget /mnt/disk1 --node n1"
        )

        @Flag(help: "Also give up a failed disk that may have the only copy of some content.") var yes = false

        @OptionGroup var disks: Selection

        func run() async throws { try await self.disks.run(.forget, isConfirmed: self.yes) }
    }

    /// Some disks of one node.
    struct Selection: ParsableArguments {
        @Argument(help: "Directories, as triolet disk lists them.") var paths: [String]
        @Option(help: "The member: its name or a prefix of its id. Default: the node at --admin.") var node: String?
        @OptionGroup var port: AdminOption

        func run(_ action: DiskRequest.Action, isConfirmed: Bool = false) async throws {
            var disks: [DiskReport] = []
            for path in self.paths {
                let request = DiskRequest(action, path: path, node: self.node)
                do {
                    disks = try await self.port.send(
                        request,
                        to: Endpoints.changeDisk,
                        query: self.port.query(confirming: isConfirmed)
                    ).response.disks
                } catch {
                    // The earlier disks have been changed, which the operator has to see.
                    if !disks.isEmpty { try DiskCommand.print(disks, to: self.port) }
                    throw error
                }
            }
            try DiskCommand.print(disks, to: self.port)
        }
    }

    private static func print(_ disks: [DiskReport], to port: AdminOption) throws {
        let rows = disks.map { disk in
            let sizes = [disk.chunkBytes, disk.freeBytes, disk.sizeBytes].map {
                ByteSize.text(bytes: $0)
            }
            return [disk.node, disk.number.map { "\($0)" } ?? "-", disk.path, disk.state.rawValue]
                + (["\(disk.chunks)"] + sizes).map { disk.reason == nil ? $0 : "-" } + [
                    disk.reason ?? disk.notes.joined(separator: "; ")
                ]
        }
        let header = ["node", "disk", "path", "state", "chunks", "stored", "free", "size", "reason"]
        try port.print(disks, [header] + rows, empty: "no node responds")
        for text in disks.compactMap(\.sharingWarning) { Terminal.printError("warning: \(text)") }
    }
}
