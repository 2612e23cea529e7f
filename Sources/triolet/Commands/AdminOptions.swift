import AdminAPI
import ArgumentParser
import FoundationEssentials
import NIOHTTP1
import S3Protocol

/// Options of all commands that use the admin port of a node: its address and the output format.
protocol AdminOptions {
    var admin: String { get }
    var tokenFile: String? { get }
    var json: Bool { get }
}

/// The admin port as an option, for commands that have other arguments.
struct AdminOption: ParsableArguments, AdminOptions {
    @OptionGroup var node: AdminAddress

    var admin: String { self.node.text }

    @Option(help: AdminClient.tokenFileHelp)
    var tokenFile: String?

    @Flag(help: "Print JSON: one object, or one per line for lists.")
    var json = false
}

/// Options of commands that act on every member, unless one is named.
struct NodeSelection: ParsableArguments, AdminOptions {
    @Option(help: "Only this member: its name or a prefix of its id.")
    var node: String?

    @Argument(
        help: ArgumentHelp(
            "Only the node with this admin address, as in release 0.1.0.",
            visibility: .hidden
        )
    )
    var address: String?

    @OptionGroup var port: AdminOption

    var admin: String { self.address ?? self.port.admin }
    var tokenFile: String? { self.port.tokenFile }
    var json: Bool { self.port.json }

    /// Sends a request for each selected node; `path` follows `/v1/nodes/NAME`.
    ///
    /// A node that does not respond is reported on standard error, unless it is the only one.
    ///
    /// - Returns: the reports by name, and whether all nodes have responded.
    func sendToEach<Report: Decodable>(_ method: HTTPMethod, _ path: String, as _: Report.Type)
        async throws -> (reports: [(node: String, report: Report)], isComplete: Bool)
    {
        if let address { return ([(address, try await self.send(method, "/v1" + path))], true) }
        if let node {
            return (
                [(node, try await self.send(method, "/v1/nodes/\(node.pathSegment)\(path)"))], true
            )
        }
        let members = try await self.send(.GET, "/v1/nodes", as: [String: [NodeReport]].self)[
            "nodes",
            default: []
        ].filter { $0.capacityBytes > 0 }
        var reports: [(node: String, report: Report)] = []
        for member in members.sorted(by: { $0.name < $1.name }) {
            do {
                reports.append(
                    (member.name, try await self.send(method, "/v1/nodes/\(member.id)\(path)"))
                )
            } catch let failure as Failure where failure.kind != .usage {
                Terminal.printError("triolet: \(failure)")
            }
        }
        return (reports, reports.count == members.count)
    }

    /// Prints the report of a node; with its name if the command acts on all.
    func print(_ report: some Encodable, of node: String, _ lines: [String]) throws {
        guard self.node == nil, self.address == nil else { return try self.print(report, lines) }
        try self.print([node: report], lines.map { "\(node)  \($0)" })
    }
}

extension AdminOptions {
    func client() throws(Failure) -> AdminClient {
        try AdminClient(self.admin, tokenFile: self.tokenFile)
    }

    /// Sends a request and decodes the response.
    func send<Report: Decodable>(
        _ method: HTTPMethod,
        _ path: String,
        body: (any Encodable)? = nil,
        as _: Report.Type = Report.self
    ) async throws -> Report {
        let data = try body.map { try JSONEncoder().encode($0) } ?? Data()
        let response = try await self.client().send(
            method,
            path,
            body: String(decoding: data, as: UTF8.self),
            valid: [200, 201, 202]
        )
        return try self.decode(response.text)
    }

    /// Sends a change that has no response.
    func put(_ body: some Encodable, to path: String) async throws {
        _ = try await self.client().send(.PUT, path, body: try Self.encode(body), valid: [204])
    }

    func decode<Report: Decodable>(_ text: String) throws(Failure) -> Report {
        do {
            return try JSONDecoder().decode(Report.self, from: Data(text.utf8))
        } catch { throw Failure("unexpected response from \(self.admin): is it an admin port?") }
    }

    /// Prints a report as JSON or as these lines.
    func print(_ report: some Encodable, _ lines: [String]) throws {
        if self.json {
            Terminal.print(try Self.encode(report))
        } else {
            for line in lines { Terminal.print(line) }
        }
    }

    /// Prints a list as JSON, one object per line, or as a table.
    func print(_ list: [some Encodable], _ table: [[String]], empty: String) throws {
        if self.json {
            for item in list { Terminal.print(try Self.encode(item)) }
        } else {
            let lines = list.isEmpty ? [empty] : TextTable.lines(table)
            for line in lines { Terminal.print(line) }
        }
    }

    private static func encode(_ value: some Encodable) throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return String(decoding: try encoder.encode(value), as: UTF8.self)
    }
}

extension String {
    /// Percent-encoded as one segment of a path.
    var pathSegment: String { PercentEncoding.encode(self.utf8) }
}
