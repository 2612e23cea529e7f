package import FoundationEssentials

/// The JSON of the admin API: the field `nodesUp` is named `nodes_up`, and fields are sorted.
package enum AdminJSON {
    package static func encode(
        _ value: some Encodable,
        as format: JSONEncoder.OutputFormatting = []
    ) throws -> Data {
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        encoder.outputFormatting = format.union(.sortedKeys)
        return try encoder.encode(value)
    }

    /// The name of a property's field: `nodes_up` for `nodesUp`.
    static func name(of property: String) -> String {
        property.map { $0.isUppercase ? "_" + $0.lowercased() : "\($0)" }.joined()
    }

    package static func decode<Value: Decodable>(_ type: Value.Type, from data: Data) throws
        -> Value
    {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        return try decoder.decode(type, from: data)
    }
}
