import StoreModel

/// An XML element: its name, and its children or its text.
package struct XMLNode: Hashable, Sendable {
    /// Without prefix.
    package let name: String
    /// Empty if there are children.
    package private(set) var text = ""
    package private(set) var children: [XMLNode] = []

    /// These elements hold keys, tags or names; all others are protocol fields.
    private static let textElements: Set<String> = [
        "DisplayName", "ID", "Key", "KeyPrefixEquals", "Prefix", "ReplaceKeyPrefixWith", "ReplaceKeyWith", "TargetKey",
        "TargetPrefix", "Value",
    ]

    /// The limits of a document's text beyond ASCII, in bytes: see ``TextBudget``.
    package struct TextLimits: Sendable {
        /// Another store may repeat a key in any field, and have longer keys than S3.
        package static let remote = TextLimits(field: 4 << 10, text: 4 << 10, sum: 2 << 20)
        /// The 50 longest tags fit into the sum.
        package static let request = TextLimits(text: Limit.keyBytes, sum: 80 << 10)

        var field = TextBudget.fieldBytes
        let text: Int
        let sum: Int
    }

    /// Parses a document, whose size the caller has limited.
    package init(parsing bytes: [UInt8], limits: TextLimits = .request) throws(S3Error) {
        var budget = TextBudget(of: "the document", bytesMax: limits.sum)
        var reader = XMLReader(bytes)
        guard case .start(let name) = try reader.next() else { throw S3Error(.malformedXML) }
        self.name = name
        try self.readContent(&reader, limits: limits, budget: &budget)
        guard try reader.next() == nil else { throw S3Error(.malformedXML) }
    }

    private init(name: String) { self.name = name }

    /// The element without its children of these names.
    package func removing(_ names: [String]) -> XMLNode {
        var node = self
        node.children.removeAll { names.contains($0.name) }
        return node
    }

    /// Recursion is limited by ``XMLReader/depthMax``.
    private mutating func readContent(
        _ reader: inout XMLReader,
        limits: TextLimits,
        budget: inout TextBudget
    ) throws(S3Error) {
        while let event = try reader.next() {
            switch event {
            case .start(let name):
                var child = XMLNode(name: name)
                try child.readContent(&reader, limits: limits, budget: &budget)
                self.children.append(child)
            case .text(let text): self.text += text
            case .end:
                if !self.text.isASCII {
                    let limit = Self.textElements.contains(self.name) ? limits.text : limits.field
                    try budget.check { try $0.charge(self.text, named: self.name, upTo: limit) }
                }
                if !self.children.isEmpty {
                    guard self.text.allSatisfy(\.isWhitespace) else { throw S3Error(.malformedXML) }
                    self.text = ""
                }
                return
            }
        }
    }

    /// The text of the first child with this name.
    package subscript(_ name: String) -> String? {
        self.children.first { $0.name == name }?.text
    }

    /// The children with this name, in order.
    package func all(_ name: String) -> [XMLNode] { self.children.filter { $0.name == name } }
}
