package import FoundationEssentials
import StoreModel

/// The JSON of the admin API: the field `nodesUp` is named `nodes_up`, and fields are sorted.
package enum AdminJSON {
    package static func encode(_ value: some Encodable, as format: JSONEncoder.OutputFormatting = []) throws -> Data {
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        encoder.outputFormatting = format.union(.sortedKeys)
        return try encoder.encode(value)
    }

    /// The name of a property's field: `nodes_up` for `nodesUp`.
    static func name(of property: String) -> String {
        property.map { $0.isUppercase ? "_" + $0.lowercased() : "\($0)" }.joined()
    }

    /// Throws if the body of a request has too much text beyond ASCII.
    package static func checkText(_ bytes: [UInt8]) throws(AdminError) {
        // An export of the settings can have names and labels for all access keys.
        var budget = TextBudget(of: "the body", bytesMax: 256 << 10)
        do throws(TextBudget.Exceeded) {
            try budget.charge(json: bytes, valuesUpTo: Limit.keyBytes)
        } catch {
            throw AdminError(.invalid, "\(error)")
        }
    }

    package static func decode<Value: Decodable>(_ type: Value.Type, from data: Data) throws -> Value {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        return try decoder.decode(type, from: data)
    }
}

extension String {
    package var unlessEmpty: String? { self.isEmpty ? nil : self }
}
