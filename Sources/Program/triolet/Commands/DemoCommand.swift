import ArgumentParser
import Foundation
import FoundationEssentials
import NodeSettings

struct DemoCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "demo",
        abstract: "Start four nodes; store, copy and read a file, also with one node killed."
    )

    @Flag(help: "Stop the nodes at the end.")
    var once = false

    @Option(help: "The file to store. Default: this program.")
    var file: String?

    @Option(help: "Store generated content of this size instead.")
    var size: String?

    @OptionGroup var location: ClusterCommand.Location
    @OptionGroup var shape: ClusterCommand.Shape

    func run() async throws {
        let content = try self.content()
        let directory = ClusterDirectory(self.location.directory)
        let cluster = try self.shape.openOrCreate(directory, standardNodes: 4)
        let program = CommandLine.arguments[0]
        let place =
            self.location.directory == ClusterDirectory.standard
            ? "" : " --directory \(self.location.directory)"
        do {
            try await cluster.up()
            try await Demo(cluster: cluster, content: content, title: self.location.directory).run()
            if !self.once { try await cluster.up() }
        } catch {
            if self.once { await cluster.down() }
            let hint = self.once ? "" : "\nStop its nodes with: \(program) cluster down\(place)"
            throw Failure("the demo failed: \(error)\(hint)")
        }
        if self.once {
            await cluster.down()
        } else {
            Terminal.print("All nodes run. Every user of this machine can administer them.")
            Terminal.print("  open the console:   \(try cluster.consoleLink())")
            Terminal.print("  configure clients:  eval \"$(\(program) env\(place))\"")
            Terminal.print("  stop the nodes:     \(program) cluster down\(place)")
        }
    }

    private func content() throws -> DemoContent {
        guard self.size == nil || self.file == nil else {
            throw Failure("give --file or --size, not both", .usage)
        }
        if let size { return .generated(bytes: try ByteSize.argument(size)) }
        let file =
            self.file ?? URL(fileURLWithPath: "/proc/self/exe").resolvingSymlinksInPath().path
        do { return try DemoContent(file: file) } catch {
            throw Failure("cannot read \(file): \(error)", .usage)
        }
    }
}
