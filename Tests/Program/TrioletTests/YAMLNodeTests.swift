import Testing

@testable import NodeSettings
@testable import triolet

struct YAMLNodeTests {
    @Test("Block and flow style, quotes, comments and empty values give the same tree")
    func trees() throws {
        let text = """
            # A comment
            node:
              name: "n\\u0031"   # another
              data: 'it''s'
              zone:
            buckets: [raw, 7, true]
            """
        let tree = try #require(try YAMLNode.parse(text))
        #expect(
            tree
                == .mapping([
                    "node": .mapping(["name": .scalar("n1"), "data": .scalar("it's"), "zone": .scalar("")]),
                    "buckets": .sequence([.scalar("raw"), .scalar("7"), .scalar("true")]),
                ])
        )
        #expect(try YAMLNode.parse("# nothing\n") == nil)
    }

    @Test(
        "Invalid documents are errors with a line and without content",
        arguments: [
            ("a: secret\nb: [secret", 2), ("a: 1\na: secret\n", 2), ("a: *secret\n", 1), ("? [secret]\n: 1\n", 1),
            ("a: 1\n---\nb: secret\n", 2), ("a: \u{1}secret\n", 1),
        ] as [(String, Int)]
    )
    func errors(text: String, line: Int) throws {
        let error = #expect(throws: YAMLError.self) { try YAMLNode.parse(text) }
        #expect((error?.line ?? 0) >= line)
        #expect(error?.description.contains("secret") == false)
    }

    @Test("Nesting is bounded")
    func depth() {
        let text = String(repeating: "[", count: 500) + String(repeating: "]", count: 500)
        #expect(throws: YAMLError.self) { try YAMLNode.parse(text) }
    }
}
