import Foundation

/// JSON Schema (draft 2020-12) of the bodies that ``AdminJSON`` encodes and decodes.
///
/// A schema is derived by decoding a placeholder value: the decoder records each field that the type asks for. So a
/// type and its schema cannot differ. The types must not be recursive, and an enumeration must be `CaseIterable` with
/// strings as raw values.
final class JSONSchema {
    typealias Object = [String: Any]

    /// The schemas of all structures so far, by name: `components.schemas` of OpenAPI.
    private(set) var components: [String: Object] = [:]

    /// The schema of a type; for a structure a reference into ``components``.
    func schema(of type: any Decodable.Type) throws -> Object { try self.describe(type).schema }

    /// The schemas of the fields of a structure, by name; nil for the schema of another type.
    func fields(of schema: Object) -> [String: Object]? {
        guard let name = (schema["$ref"] as? String)?.split(separator: "/").last else { return nil }
        return self.components[String(name)]?["properties"] as? [String: Object]
    }

    /// The schema of a type, and a placeholder value of it.
    fileprivate func describe<Value: Decodable>(_ type: Value.Type) throws -> (schema: Object, value: Value) {
        let schema: Object
        let value: Any?
        switch type {
        case is String.Type:
            schema = ["type": "string"]
            value = ""
        case is Bool.Type:
            schema = ["type": "boolean"]
            value = false
        case is Double.Type:
            schema = ["type": "number"]
            value = 0.0
        case let integer as any FixedWidthInteger.Type:
            schema = integer.schema
            value = integer.placeholder
        case let container as any ContainerType.Type:
            schema = try container.schema(in: self)
            value = container.empty
        case let enumeration as any (CaseIterable & RawRepresentable).Type:
            schema = enumeration.schema
            value = enumeration.placeholder
        default:
            let fields = FieldRecorder(schemas: self)
            value = try Value(from: fields)
            // `AdminAPI.StatusReport.Node` is named `StatusReportNode`.
            let name = String(reflecting: type).split(separator: ".").dropFirst().joined()
            self.components[name] = ["type": "object", "properties": fields.properties, "required": fields.required]
            schema = ["$ref": "#/components/schemas/" + name]
        }
        guard let value = value as? Value else { throw Unsupported() }
        return (schema, value)
    }
}

/// A type decodes itself in a way for which no schema is derived.
private struct Unsupported: Error {}

/// An array or a dictionary.
private protocol ContainerType {
    static var empty: Self { get }
    static func schema(in schemas: JSONSchema) throws -> JSONSchema.Object
}

extension Array: ContainerType where Element: Decodable {
    fileprivate static var empty: Self { [] }

    fileprivate static func schema(in schemas: JSONSchema) throws -> JSONSchema.Object {
        ["type": "array", "items": try schemas.schema(of: Element.self)]
    }
}

extension Dictionary: ContainerType where Key == String, Value: Decodable {
    fileprivate static var empty: Self { [:] }

    fileprivate static func schema(in schemas: JSONSchema) throws -> JSONSchema.Object {
        ["type": "object", "additionalProperties": try schemas.schema(of: Value.self)]
    }
}

extension FixedWidthInteger {
    fileprivate static var placeholder: Self { 0 }

    fileprivate static var schema: JSONSchema.Object {
        self.isSigned ? ["type": "integer", "format": "int64"] : ["type": "integer", "minimum": 0]
    }
}

extension CaseIterable where Self: RawRepresentable {
    fileprivate static var placeholder: Any? { self.allCases.first }

    fileprivate static var schema: JSONSchema.Object {
        ["type": "string", "enum": self.allCases.map { "\($0.rawValue)" }]
    }
}

/// A decoder that records the fields of one structure.
private final class FieldRecorder: Decoder {
    let schemas: JSONSchema
    var properties: [String: JSONSchema.Object] = [:]
    var required: [String] = []

    init(schemas: JSONSchema) { self.schemas = schemas }

    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key>(keyedBy _: Key.Type) -> KeyedDecodingContainer<Key> {
        KeyedDecodingContainer(Fields(recorder: self))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer { throw Unsupported() }
    func singleValueContainer() throws -> any SingleValueDecodingContainer { throw Unsupported() }

    private final class Fields<Key: CodingKey>: KeyedDecodingContainerProtocol {
        private let recorder: FieldRecorder
        /// The fields for which the type has asked whether they are present.
        private var optional: Set<String> = []

        init(recorder: FieldRecorder) { self.recorder = recorder }

        var codingPath: [any CodingKey] { [] }
        var allKeys: [Key] { [] }

        func contains(_ key: Key) -> Bool {
            self.optional.insert(key.stringValue)
            return true
        }

        func decodeNil(forKey _: Key) -> Bool { false }

        func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
            let name = AdminJSON.name(of: key.stringValue)
            let (schema, value) = try self.recorder.schemas.describe(type)
            self.recorder.properties[name] = schema
            if !self.optional.contains(key.stringValue) { self.recorder.required.append(name) }
            return value
        }

        func nestedContainer<Nested>(keyedBy _: Nested.Type, forKey _: Key) throws -> KeyedDecodingContainer<Nested> {
            throw Unsupported()
        }

        func nestedUnkeyedContainer(forKey _: Key) throws -> any UnkeyedDecodingContainer {
            throw Unsupported()
        }

        func superDecoder() throws -> any Decoder { throw Unsupported() }
        func superDecoder(forKey _: Key) throws -> any Decoder { throw Unsupported() }
    }
}
