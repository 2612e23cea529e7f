import AdminAPI
import Administration
import ArgumentParser
import Configuration
import FoundationEssentials

/// Monitors the copies that nodes coordinate.
struct CopyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "copy",
        abstract: "Show copies in progress.",
        subcommands: [List.self, Watch.self]
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List copies in progress, and recent ones that transferred content."
        )

        @OptionGroup var port: NodeSelection

        func run() async throws {
            let copies = try await self.port.copies().copies
            try self.port.print(copies, copies.map { [CopyText.line($0)] }, empty: "no copies")
        }
    }

    struct Watch: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Follow a copy until it ends. Exit code 1 if it fails, 4 if it is unknown."
        )

        @Argument(help: "The copy: a prefix of its id.")
        var id: String
        @OptionGroup var port: NodeSelection

        func run() async throws {
            var last: CopiesReport.Copy?
            while true {
                let found = try await self.port.copies().copies(self.id)
                guard found.count == 1, let copy = found.first else {
                    throw Failure(
                        found.isEmpty
                            ? "no such copy: \(self.id)"
                            : "ambiguous id \(self.id): \(found.count) copies match",
                        .notFound
                    )
                }
                if copy.chunksDone != last?.chunksDone || copy.state != last?.state {
                    try self.port.print(copy, [CopyText.line(copy)])
                }
                last = copy
                if copy.state.isEnd { break }
                try await Task.sleep(for: .seconds(1))
            }
            guard last?.state == .done else { throw ExitCode(Failure.Kind.failed.rawValue) }
        }
    }
}

extension NodeSelection {
    fileprivate func copies() async throws -> CopiesReport {
        let reports = try await self.callEach(Endpoints.copiesOfNode).reports
        return CopiesReport(copies: reports.flatMap(\.report.copies))
    }
}

/// Text output of copies.
enum CopyText {
    static func line(_ copy: CopiesReport.Copy) -> String {
        let part = copy.part.map { " part \($0)" } ?? ""
        var text =
            "\(copy.id.prefix(8))  \(copy.source) -> \(copy.target)\(part)  \(copy.state.rawValue)"
        if let mode = copy.mode { text += ", \(mode)" }
        if copy.chunks > 0 { text += ", \(copy.chunksDone) of \(copy.chunks) chunks" }
        text += ", \(ByteSize.text(bytes: copy.bytesDone)) of \(ByteSize.text(bytes: copy.bytes))"
        text += ", \(ByteSize.text(bytes: copy.bytesMoved)) sent"
        if copy.retries > 0 { text += ", \(copy.retries) retries" }
        let nodes = copy.nodes.map { node in
            "\(node.name.isEmpty ? String(node.id.prefix(8)) : node.name) \(node.chunks)"
        }
        if !nodes.isEmpty { text += " (\(nodes.joined(separator: ", ")))" }
        text += ", \(DurationText.text(.milliseconds(Int64(copy.ageSeconds * 1_000))))"
        return text + (copy.error.map { ": \($0)" } ?? "")
    }
}
