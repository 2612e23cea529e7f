import AdminAPI
import Administration
import ArgumentParser
import CommandSupport
import FoundationEssentials
import JobsAPI
import NodeProcess
import NodeSettings

/// The copies of single objects that nodes coordinate, from the admin port.
extension NodeSelection: SingleCopyOptions {
    func listCopies() async throws {
        let copies = try await self.copies().copies
        try self.print(copies, copies.map { [CopyText.line($0)] }, empty: "no copies")
    }

    /// Prints the progress of the copy whose id begins with `id`, until it ends.
    func watchCopy(_ id: String) async throws {
        var last: CopiesReport.Copy?
        while true {
            let found = try await self.copies().copies(id)
            guard found.count == 1, let copy = found.first else {
                throw Failure(
                    found.isEmpty ? "no such copy: \(id)" : "ambiguous id \(id): \(found.count) copies match",
                    .notFound
                )
            }
            if copy.chunksDone != last?.chunksDone || copy.state != last?.state {
                try self.print(copy, [CopyText.line(copy)])
            }
            last = copy
            if copy.state.isEnd { break }
            try await Task.sleep(for: .seconds(1))
        }
        guard last?.state == .done else { throw ExitCode(Failure.Kind.failed.rawValue) }
    }

    private func copies() async throws -> CopiesReport {
        let reports = try await self.callEach(Endpoints.copiesOfNode).reports
        return CopiesReport(copies: reports.flatMap(\.report.copies))
    }
}

/// Text output of copies.
enum CopyText {
    static func line(_ copy: CopiesReport.Copy) -> String {
        let part = copy.part.map { " part \($0)" } ?? ""
        let names = Terminal.printable("\(copy.source) -> \(copy.target)")
        var text = "\(copy.id.prefix(8))  \(names)\(part)  \(copy.state.rawValue)"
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
