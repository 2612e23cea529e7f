import FoundationEssentials
import S3Protocol

extension AdminJSON {
    /// Decodes what a user has written: the body of a request, or a file of settings.
    ///
    /// `JSONDecoder` ignores a field that is unknown or repeated, so a misspelled `expires` would give a key that never
    /// expires. Such fields are refused. Responses are decoded without this check, since later releases add fields.
    package static func decode<Value: Decodable>(_ type: Value.Type, input bytes: [UInt8]) throws(AdminError) -> Value {
        let bytes = Array(bytes.trimmingPrefix("\u{FEFF}".utf8))
        let json: JSONValue
        do { json = try JSONReader.value(of: bytes) } catch {
            throw AdminError(.invalid, "invalid JSON in line \(error.line) (expected \(error.expected))")
        }
        do {
            let schemas = JSONSchema()
            try schemas.checkFields(of: json, against: try schemas.schema(of: type), at: [])
            return try self.decode(type, from: Data(bytes))
        } catch let error as DecodingError {
            throw AdminError(.invalid, self.text(error))
        } catch {
            throw error as? AdminError ?? AdminError(.invalid, "invalid body")
        }
    }

    private static func text(_ error: DecodingError) -> String {
        func name(_ path: [any CodingKey]) -> String {
            self.name(of: path.map { $0.intValue.map(String.init) ?? $0.stringValue }.joined(separator: "."))
        }
        return switch error {
        case .keyNotFound(let key, let context):
            "missing field \"\(name(context.codingPath + [key]))\""
        case .valueNotFound(_, let context):
            "invalid field \"\(name(context.codingPath))\": null"
        case .typeMismatch(let type, let context):
            "invalid field \"\(name(context.codingPath))\" (expected: \(type))"
        case .dataCorrupted(let context): "invalid body: \(context.debugDescription)"
        @unknown default: "invalid body"
        }
    }
}

extension JSONSchema {
    /// Throws for a field that the schema lacks or that is repeated; the decoder checks the types.
    fileprivate func checkFields(of value: JSONValue, against schema: Object, at path: [String]) throws(AdminError) {
        switch value {
        case .repeated: throw AdminError(.invalid, "repeated field \"\(path.joined(separator: "."))\"")
        case .list(let items):
            guard let inner = schema["items"] as? Object else { return }
            for (index, item) in items.enumerated() {
                try self.checkFields(of: item, against: inner, at: path + ["\(index)"])
            }
        case .object(let members):
            let fields = self.fields(of: schema)
            for (name, member) in members.sorted(by: { $0.key < $1.key }) {
                if let fields, fields[name] == nil {
                    let valid = fields.isEmpty ? "none" : fields.keys.sorted().joined(separator: ", ")
                    let shown = (path + [String(name.prefix(64))]).joined(separator: ".")
                    throw AdminError(.invalid, "unknown field \"\(shown)\" (valid: \(valid))")
                }
                let inner = fields?[name] ?? schema["additionalProperties"] as? Object ?? [:]
                try self.checkFields(of: member, against: inner, at: path + [name])
            }
        default: return
        }
    }
}
