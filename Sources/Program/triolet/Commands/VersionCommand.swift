import ArgumentParser
import CommandSupport
import NodeSettings

struct VersionCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "version",
        abstract: "Print the version.",
        example: "version"
    )

    func run() async throws {
        Terminal.print("triolet \(ProductVersion.text)")
        ProductVersion.warnIfUnoptimized()
    }
}
