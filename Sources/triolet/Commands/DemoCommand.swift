import ArgumentParser
import FoundationEssentials

struct DemoCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "demo",
        abstract: "Start three nodes; store, copy and read an object, and measure it."
    )

    @Flag(help: "Stop the nodes at the end.")
    var once = false

    @Option(help: "Size of the generated object.")
    var size = "64MiB"

    @Option(help: "Store this file instead of generated content.")
    var file: String?

    @OptionGroup var location: ClusterCommand.Location
    @OptionGroup var shape: ClusterCommand.Shape

    func run() async throws {
        let content = try self.content()
        let directory = ClusterDirectory(self.location.directory)
        let cluster = try self.shape.openOrCreate(directory)
        do {
            try await cluster.up()
            try await Demo(cluster: cluster, content: content, title: self.location.directory).run()
        } catch {
            if self.once { await cluster.down() }
            throw Failure("the demo failed: \(error)")
        }
        if self.once {
            await cluster.down()
        } else {
            Terminal.print(
                "Admin    http://\(cluster.plan.admin(1))/v1/cluster"
                    + "      clients: eval \"$(triolet env)\""
            )
            Terminal.print("The nodes are still running; stop them with: triolet cluster down")
        }
    }

    private func content() throws -> DemoContent {
        if let file = self.file {
            do { return try DemoContent(file: file) } catch {
                throw Failure("cannot read \(file): \(error)", .usage)
            }
        }
        return .generated(bytes: try ByteSize.argument(self.size))
    }
}
