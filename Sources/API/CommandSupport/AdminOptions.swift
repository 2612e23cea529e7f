package import AdminAPI
package import ArgumentParser
import FoundationEssentials
import NIOCore
import NIOHTTP1
import S3Protocol

/// Options of all commands that use the admin port of a node: its address and the output format.
package protocol AdminOptions {
    var admin: String { get }
    var tokenFile: String? { get }
    var json: Bool { get }
}

/// The option `--admin`, for commands whose positional arguments are something other than the address.
package struct AdminOption: ParsableArguments, AdminOptions {
    @OptionGroup var node: AdminAddress

    package var admin: String { self.node.text }

    @Option(help: AdminClient.tokenFileHelp) package var tokenFile: String?

    @Flag(help: "Print JSON: one object, or one per line for lists.") package var json = false

    package init() {}
}

extension AdminOptions {
    /// Calls an endpoint that takes no body; `names` replace the `{name}` of its path.
    package func call<Owner, Response>(
        _ endpoint: Endpoint<Owner, EmptyBody, Response>,
        of names: String...,
        query: String = ""
    ) async throws -> Response {
        try await self.send(EmptyBody(), to: endpoint, at: endpoint.target(of: names) + query).response
    }

    /// Returns the query string that `--yes` adds to a request.
    ///
    /// With it the server carries out a change that it would otherwise refuse because something may be lost.
    package func query(confirming yes: Bool) -> String {
        yes ? "?\(OperationDescription.Parameter.confirmName)=true" : ""
    }

    /// Calls an endpoint with a body; `names` replace the placeholders `{name}` in the endpoint's path.
    ///
    /// - Returns: the response, and whether the work is complete. Incomplete work continues in the node.
    @discardableResult
    package func send<Owner, Body, Response>(
        _ body: Body,
        to endpoint: Endpoint<Owner, Body, Response>,
        of names: String...,
        query: String = ""
    ) async throws -> (response: Response, isComplete: Bool) {
        try await self.send(body, to: endpoint, at: endpoint.target(of: names) + query)
    }

    private func send<Owner, Body, Response>(
        _ body: Body,
        to endpoint: Endpoint<Owner, Body, Response>,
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

    /// Repeats a request for up to a minute while the node cannot be reached.
    ///
    /// After that the function throws, and appends `hint` to the message.
    package func outlasting<Value>(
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

    /// Prints a report: as JSON with `--json`, and otherwise as the given lines.
    package func print(_ report: some Encodable, _ lines: [String]) throws {
        if self.json {
            Terminal.print(try Self.encode(report))
        } else {
            for line in lines { Terminal.print(line) }
        }
    }

    /// Prints a list as JSON, one object per line, or as a table.
    package func print(_ list: [some Encodable], _ table: [[String]], empty: String) throws {
        if self.json {
            for item in list { Terminal.print(try Self.encode(item)) }
        } else {
            let lines = list.isEmpty ? [empty] : TextTable.lines(table)
            for line in lines { Terminal.print(line) }
        }
    }

    /// The JSON of a value, in one line.
    package static func encode(_ value: some Encodable) throws -> String {
        return String(decoding: try AdminJSON.encode(value, as: [.withoutEscapingSlashes]), as: UTF8.self)
    }
}

extension ExitCode {
    /// Ends a status command with the exit code 3 if its report shows that something has failed.
    package static func degraded(if hasFailed: Bool) throws(ExitCode) {
        if hasFailed { throw ExitCode(Failure.Kind.degraded.rawValue) }
    }
}
