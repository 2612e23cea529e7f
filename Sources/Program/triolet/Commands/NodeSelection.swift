import AdminAPI
import Administration
import ArgumentParser
import CommandSupport

/// Options of commands that act on every member, unless one is named.
struct NodeSelection: ParsableArguments, AdminOptions {
    @Option(help: "Only this member: its name or a prefix of its id.") var node: String?

    @OptionGroup var port: AdminOption

    var admin: String { self.port.admin }
    var tokenFile: String? { self.port.tokenFile }
    var json: Bool { self.port.json }

    /// Calls an endpoint for each selected node, whose name is the `{name}` of the path.
    ///
    /// A node that does not respond is reported on standard error, unless it is the only one.
    ///
    /// - Returns: the reports by name, and whether all nodes have responded.
    func callEach<Report>(
        _ endpoint: Endpoints.Endpoint<EmptyBody, Report>
    ) async throws -> (reports: [(node: String, report: Report)], isComplete: Bool) {
        if let node { return ([(node, try await self.call(endpoint, of: node))], true) }
        let members = try await self.call(Endpoints.nodes).nodes.filter { $0.capacityBytes > 0 }
        var reports: [(node: String, report: Report)] = []
        for member in members.sorted(by: { $0.name < $1.name }) {
            do {
                reports.append((member.name, try await self.call(endpoint, of: member.id)))
            } catch let failure as Failure where failure.kind != .usage {
                Terminal.printError("triolet: \(failure)")
            }
        }
        return (reports, reports.count == members.count)
    }

    /// Prints the report of a node; with its name if the command acts on all.
    func print(_ report: some Encodable, of node: String, _ lines: [String]) throws {
        guard self.node == nil else { return try self.print(report, lines) }
        try self.print([node: report], lines.map { "\(node)  \($0)" })
    }
}
