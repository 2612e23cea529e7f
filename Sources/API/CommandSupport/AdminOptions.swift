import AdminAPI
import Administration
import ArgumentParser
import FoundationEssentials
import NIOCore
import NIOHTTP1
import NodeSettings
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

    @Option(help: AdminClient.tokenFileHelp) var tokenFile: String?

    @Flag(help: "Print JSON: one object, or one per line for lists.") var json = false
}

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
        _ endpoint: Endpoint<EmptyBody, Report>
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

extension AdminOptions {
    /// Calls an endpoint that takes no body; `names` replace the `{name}` of its path.
    func call<Response>(
        _ endpoint: Endpoint<EmptyBody, Response>,
        of names: String...,
        query: String = ""
    ) async throws -> Response {
        try await self.send(EmptyBody(), to: endpoint, at: endpoint.target(of: names) + query).response
    }

    /// The query with which `--yes` accepts the loss that the server would otherwise ask about.
    func query(confirming yes: Bool) -> String {
        yes ? "?\(OperationDescription.Parameter.confirmName)=true" : ""
    }

    /// Calls an endpoint with a body; `names` replace the `{name}` of its path.
    ///
    /// - Returns: the response, and whether the work is complete; otherwise it goes on in the node.
    @discardableResult
    func send<Body, Response>(
        _ body: Body,
        to endpoint: Endpoint<Body, Response>,
        of names: String...,
        query: String = ""
    ) async throws -> (response: Response, isComplete: Bool) {
        try await self.send(body, to: endpoint, at: endpoint.target(of: names) + query)
    }

    private func send<Body, Response>(
        _ body: Body,
        to endpoint: Endpoint<Body, Response>,
        at target: String
    ) async throws -> (response: Response, isComplete: Bool) {
        var client = try AdminClient(self.admin, tokenFile: self.tokenFile)
        if endpoint.asksOtherServer { client.idleTimeout = .minutes(5) }
        let (status, text) = try await client.send(
            endpoint.method,
            target,
            body: body is EmptyBody ? "" : try Self.encode(body),
            valid: [200, 201, 202, 204]
        )
        if let none = EmptyBody() as? Response, status == 204 { return (none, true) }
        guard let response = try? AdminJSON.decode(Response.self, from: Data(text.utf8)) else {
            throw Failure("unexpected response from \(self.admin): is it an admin port?")
        }
        return (response, status != 202)
    }

    /// Repeats a request for a minute while the node is out of reach; `hint` then ends the error.
    func outlasting<Value>(
        hint: String = "repeat the command",
        _ request: () async throws -> Value
    ) async throws -> Value {
        let end = ContinuousClock.now + .seconds(60)
        while true {
            do { return try await request() } catch let failure as Failure where failure.kind == .degraded {
                guard .now < end else { throw Failure("\(failure); \(hint)", .degraded) }
                try await Task.sleep(for: .milliseconds(250))
            }
        }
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

    /// The JSON of a value, in one line.
    static func encode(_ value: some Encodable) throws -> String {
        return String(decoding: try AdminJSON.encode(value, as: [.withoutEscapingSlashes]), as: UTF8.self)
    }
}

extension ExitCode {
    /// Ends a status command with the exit code 3 if its report shows that something has failed.
    static func degraded(if hasFailed: Bool) throws(ExitCode) {
        if hasFailed { throw ExitCode(Failure.Kind.degraded.rawValue) }
    }
}
