package import AdminAPI

/// The endpoints of the store; each feature declares its own.
package enum Endpoints {
    package typealias Endpoint<Body: Codable & Sendable, Response: Codable & Sendable> = AdminAPI.Endpoint<
        Administrator, Body, Response
    >

    /// The endpoints that are commands, too.
    package static let reports: [any CommandReport.Type] = [WorkerList.self]

    static let all: [any AnyEndpoint<Administrator>] =
        Self.ofCluster + Self.ofNodes + Self.ofAccess + Self.ofStorage + Self.reports.map { $0.anyEndpoint }
}

/// The response of an endpoint that is all of a command: `triolet NAME` requests it and prints it.
package protocol CommandReport: Codable, Sendable {
    static var endpoint: Endpoints.Endpoint<EmptyBody, Self> { get }
    /// The name of the command, and its line in `triolet --help`.
    static var command: (name: String, abstract: String) { get }
    /// The text output, with the header as the first row.
    var table: [[String]] { get }
    /// Whether the report shows a failure, so that the command exits with 3.
    var hasFailed: Bool { get }
}

extension CommandReport {
    package var hasFailed: Bool { false }

    fileprivate static var anyEndpoint: any AnyEndpoint<Administrator> { self.endpoint }
}
