import Foundation
package import HTTPServer
import NIOCore
package import NIOHTTP1

/// What an OpenAPI document says about a route, besides its method and path.
package struct OperationDescription: Sendable {
    /// A parameter of the query, which is a string.
    package struct Parameter: Sendable {
        let name: String
        let text: String
        let isRequired: Bool
        /// Whether it is an example for all names with a colon, such as the condition keys of policies.
        let isExample: Bool

        package init(_ name: String, _ text: String, isRequired: Bool = false, isExample: Bool = false) {
            self.name = name
            self.text = text
            self.isRequired = isRequired
            self.isExample = isExample
        }
    }

    /// The name of the operation in generated clients: "listKeys".
    let id: String
    let summary: String
    let query: [Parameter]
    /// The statuses of a success.
    package let statuses: [HTTPResponseStatus]
    /// Whether the audit log has the operation although it changes nothing.
    let revealsSecrets: Bool
    /// The types of the JSON bodies; nil for none.
    package var request: (any (Decodable & Sendable).Type)?
    package var response: (any (Decodable & Sendable).Type)?

    package init(
        _ id: String,
        _ summary: String,
        query: [Parameter] = [],
        statuses: [HTTPResponseStatus] = [.ok],
        revealsSecrets: Bool = false
    ) {
        self.revealsSecrets = revealsSecrets
        self.id = id
        self.summary = summary
        self.query = query
        self.statuses = statuses
    }
}

/// The OpenAPI 3.1 document of those routes that have a description.
///
/// Source: OpenAPI Specification 3.1.0.
package struct OpenAPIDocument: Sendable {
    private typealias Object = JSONSchema.Object

    private static let errors = [
        400: "The request is not valid.",
        401: "The token is missing or wrong.",
        403: "The request is not allowed.",
        404: "No such path, node, key, bucket, object or copy.",
        409: "The present state, or a change in progress, prevents the change.",
        413: "The body is larger than 2 MiB.",
        415: "A change needs Content-Type: application/json, also without a body.",
        421: "The Host header does not name this node.",
        428: "The change may lose something; repeat it with confirm=true.",
        429: "Too many sign-ins have failed; retry later.",
        503: "Too few nodes answer. A change may have been made.",
    ]

    private let title: String
    private let version: String
    private let routes: [AdminRoute]

    package init(title: String, version: String, routes: [AdminRoute]) {
        self.title = title
        self.version = version
        self.routes = routes
    }

    /// The document as JSON.
    ///
    /// - Throws: if the type of a body has no schema (``JSONSchema``).
    package func response() throws -> HTTPResponse {
        let schemas = JSONSchema()
        var paths: [String: Object] = [:]
        for route in self.routes {
            guard let description = route.description else { continue }
            let path = "/" + route.path.joined(separator: "/")
            paths[path, default: [:]][route.method.rawValue.lowercased()] = try Self.operation(
                route,
                description: description,
                schemas: schemas
            )
        }
        var errors: Object = [:]
        for (status, text) in Self.errors {
            errors["\(status)"] = ["description": text, "content": try Self.content(ErrorBody.self, schemas: schemas)]
        }
        let components: Object = [
            "schemas": schemas.components,
            "responses": errors,
            "securitySchemes": ["token": ["type": "http", "scheme": "bearer"]],
        ]
        let document: Object = [
            "openapi": "3.1.0",
            "info": ["title": self.title, "version": self.version],
            "paths": paths,
            "components": components,
        ]
        let data = try AdminJSON.encode(JSONTree(document), as: [.prettyPrinted, .withoutEscapingSlashes])
        return .text(String(decoding: data, as: UTF8.self), type: "application/json")
    }

    private static func operation(
        _ route: AdminRoute,
        description: OperationDescription,
        schemas: JSONSchema
    ) throws -> Object {
        var responses: Object = [:]
        for status in Self.errors.keys {
            responses["\(status)"] = ["$ref": "#/components/responses/\(status)"]
        }
        for status in description.statuses {
            var response: Object = ["description": status.reasonPhrase]
            response["content"] = try description.response.map {
                try Self.content($0, schemas: schemas)
            }
            responses["\(status.code)"] = response
        }

        let text: Object = ["type": "string", "minLength": 1]
        let names = route.path.filter(\.isParameter).map { segment -> Object in
            let name = String(segment.dropFirst().dropLast())
            return ["name": name, "in": "path", "required": true, "schema": text]
        }
        let query = description.query.map { item -> Object in
            ["name": item.name, "in": "query", "description": item.text, "required": item.isRequired, "schema": text]
        }
        // An empty requirement says that the token is optional.
        let token: [Object] = [["token": [String]()]]
        let isOptional = route.access == .localReads && !route.method.isChange
        var operation: Object = [
            "operationId": description.id, "summary": description.summary, "parameters": names + query,
            "responses": responses, "security": route.access == .open ? [] : token + (isOptional ? [[:]] : []),
        ]
        if let request = description.request {
            operation["requestBody"] = ["required": true, "content": try Self.content(request, schemas: schemas)]
        }
        return operation
    }

    private static func content(_ type: any Decodable.Type, schemas: JSONSchema) throws -> Object {
        ["application/json": ["schema": try schemas.schema(of: type)]]
    }
}

/// Encodes nested dictionaries and arrays; the program does not link `JSONSerialization`.
private struct JSONTree: Encodable {
    private let value: Any

    init(_ value: Any) { self.value = value }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch self.value {
        case let object as [String: Any]: try container.encode(object.mapValues(JSONTree.init))
        case let list as [Any]: try container.encode(list.map(JSONTree.init))
        case let scalar as any Encodable: try container.encode(scalar)
        default: preconditionFailure("A document has only values of JSON.")
        }
    }
}
