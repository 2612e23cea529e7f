import ArgumentParser
import CommandSupport
import Foundation
import FoundationEssentials
import NodeSettings

struct DemoCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "demo",
        abstract: "Start four nodes; copy a file and a folder, undo a deletion, and kill a node.",
        example: "demo --size 1GiB --once"
    )

    /// Folders of real files that most machines have; the demo takes the first that exists.
    private static let standardFolders = ["/usr/share/zoneinfo/America", "/usr/share/common-licenses"]

    @Flag(help: "Stop the nodes at the end.") var once = false

    @Option(help: "The file to store. Default: this program.") var file: String?

    @Option(help: "Store generated content of this size instead.") var size: String?

    @Option(help: "The folder to store. Default: \(Self.standardFolders[0]).") var folder: String?

    @OptionGroup var location: ClusterCommand.Location
    @OptionGroup var shape: ClusterCommand.Shape

    func run() async throws {
        let content = try self.content()
        let folder = try self.checkedFolder()
        ProductVersion.warnIfUnoptimized()
        let directory = ClusterDirectory(self.location.directory)
        let cluster = try self.shape.openOrCreate(directory, standardNodes: 4)
        let program = CommandLine.arguments[0]
        let place =
            self.location.directory == ClusterDirectory.standard ? "" : " --directory \(self.location.directory)"
        do {
            // The times must be those of this build, and not of the one that an earlier demo left.
            if cluster.plan.numbers.contains(where: {
                cluster.process($0)?.runsThisProgram == false
            }) {
                await cluster.down()
            }
            try await cluster.up()
            let title = self.location.directory
            try await Demo(cluster: cluster, content: content, folder: folder, title: title).run()
            if !self.once { try await cluster.up() }
        } catch {
            if self.once { await cluster.down() }
            let hint = self.once ? "" : "\nStop its nodes with: \(program) cluster down\(place)"
            throw Failure("the demo failed: \(error)\(hint)")
        }
        if self.once {
            await cluster.down()
        } else {
            Terminal.print("All nodes run.")
            Terminal.print("  open the console:   \(try cluster.consoleHint(program: program))")
            Terminal.print("  configure clients:  eval \"$(\(program) env\(place))\"")
            Terminal.print("  stop the nodes:     \(program) cluster down\(place)")
        }
    }

    private func checkedFolder() throws(Failure) -> String? {
        guard let folder else {
            return Self.standardFolders.first { (try? LocalFolder($0)) != nil }
        }
        do { _ = try LocalFolder(folder) } catch {
            throw Failure("cannot read \(folder): \(error)", .usage)
        }
        return folder
    }

    private func content() throws -> DemoContent {
        guard self.size == nil || self.file == nil else {
            throw Failure("give --file or --size, not both", .usage)
        }
        if let size { return .generated(bytes: try ByteSize.argument(size)) }
        let file = self.file ?? URL(fileURLWithPath: "/proc/self/exe").resolvingSymlinksInPath().path
        do { return try DemoContent(file: file) } catch {
            throw Failure("cannot read \(file): \(error)", .usage)
        }
    }
}
