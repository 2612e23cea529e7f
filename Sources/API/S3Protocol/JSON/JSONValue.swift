import StoreModel

/// A JSON value; written again, it differs only in whitespace and the order of names.
package enum JSONValue: Hashable, Sendable, Encodable {
    case null
    case flag(Bool)
    case integer(Int64)
    case number(Double)
    case text(String)
    case list([JSONValue])
    case object([String: JSONValue])
    /// Stands for the values of a name that its object has more than once.
    case repeated

    /// - Throws: `EncodingError` for a repeated name: it is undefined which value counts.
    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch self {
        case .null: try container.encodeNil()
        case .flag(let flag): try container.encode(flag)
        case .integer(let integer): try container.encode(integer)
        case .number(let number): try container.encode(number)
        case .text(let text): try container.encode(text)
        case .list(let list): try container.encode(list)
        case .object(let object): try container.encode(object)
        case .repeated:
            throw EncodingError.invalidValue(
                self,
                .init(codingPath: encoder.codingPath, debugDescription: "a repeated name")
            )
        }
    }
}

extension JSONValue: CustomStringConvertible {
    /// As JSON, for errors; strings are not escaped.
    package var description: String {
        switch self {
        case .null: "null"
        case .flag(let flag): "\(flag)"
        case .integer(let integer): "\(integer)"
        case .number(let number): "\(number)"
        case .text(let text): "\"\(text)\""
        case .list(let list): "[\(list.map(\.description).joined(separator: ", "))]"
        case .object(let object):
            "{\(object.map { "\"\($0)\": \($1)" }.sorted().joined(separator: ", "))}"
        case .repeated: "(several values)"
        }
    }

    /// The strings of an element that takes one or a list of them; nil for anything else, and for an empty list.
    package var texts: [String]? {
        switch self {
        case .text(let text): return [text]
        case .list(let list) where !list.isEmpty:
            let texts = list.compactMap { if case .text(let text) = $0 { text } else { nil } }
            return texts.count == list.count ? texts : nil
        default: return nil
        }
    }

    /// Like ``texts``, with numbers and Boolean values without quotation marks.
    package var scalars: [String]? {
        switch self {
        case .flag(let flag): return [String(flag)]
        case .integer(let integer): return [String(integer)]
        case .number(let number): return [String(number)]
        case .list(let list):
            let scalars = list.compactMap { item -> String? in
                if case .list = item { nil } else { item.scalars?.first }
            }
            return !list.isEmpty && scalars.count == list.count ? scalars : nil
        default: return self.texts
        }
    }
}

extension JSONValue {
    /// Parses an object from outside; nil if it is invalid or has too much text beyond ASCII.
    package init?(object bytes: [UInt8]) {
        var budget = TextBudget(of: "the document", bytesMax: TextBudget.headBytes)
        guard (try? budget.charge(json: bytes, valuesUpTo: Limit.keyBytes)) != nil,
            let value = try? JSONReader.value(of: bytes), case .object = value
        else { return nil }
        self = value
    }

    package subscript(name: String) -> JSONValue? {
        if case .object(let members) = self { members[name] } else { nil }
    }

    package var text: String? {
        if case .text(let text) = self { text } else { nil }
    }

    package var number: Double? {
        switch self {
        case .integer(let integer): Double(integer)
        case .number(let number): number
        default: nil
        }
    }
}
