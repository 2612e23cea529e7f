import Administration
import ArgumentParser
import CommandSupport

/// Shows and enables erasure codes.
struct CodeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "code",
        abstract: "Show and enable erasure coding, which takes 1.5 bytes per byte instead of 3.",
        verbs: [List.self, Enable.self],
        defaultVerb: List.self
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the enabled codes, and the losses that they survive.",
            example: "code list"
        )

        @OptionGroup var port: AdminOption

        func run() async throws {
            let report = try await self.port.call(Endpoints.codes)
            try self.port.print(report, CodeCommand.lines(report))
        }
    }

    struct Enable: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "enable",
            abstract: "Allow buckets to use a code; it needs three nodes from then on.",
            discussion: "No content moves. Choose the code for a bucket with triolet bucket set.",
            example: "code enable 4+2 --default"
        )

        @Argument(help: "The code: 4+2.") var code: String
        @Flag(
            name: .customLong("default"),
            inversion: .prefixedNo,
            help: "Whether all buckets without a setting of their own use it."
        ) var isDefault: Bool?
        @OptionGroup var port: AdminOption

        func run() async throws {
            let request = CodeRequest(code: self.code, isDefault: self.isDefault)
            let report = try await self.port.send(request, to: Endpoints.enableCode).response
            try self.port.print(report, CodeCommand.lines(report))
        }
    }

    private static func lines(_ report: CodeReport) -> [String] {
        let codes = report.codes.map { code in
            "enabled:  \(code.name), which survives the loss of any "
                + (code.nodes == 1 ? "one node" : "\(code.nodes) nodes")
                + (code.survivesZone ? " or of any one zone" : "")
        }
        return (codes.isEmpty ? ["enabled:  none (see triolet code enable)"] : codes) + [
            "default:  \(report.defaultCode)"
        ]
    }
}
