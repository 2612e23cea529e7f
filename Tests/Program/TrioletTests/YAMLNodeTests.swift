import Testing

@testable import NodeSettings
@testable import triolet

struct YAMLNodeTests {
    @Test("Block and flow style, quotes and comments give text, with its line")
    func trees() throws {
        let text = """
            # A comment
            node:
              name: "n\\u0031"   # another
              data: 'it''s'
            buckets: [raw, 7, true]
            ---
            """
        let tree = try #require(try YAMLNode.parse(text).entries)
        #expect(tree["node"]?.entries?.mapValues(\.text) == ["name": "n1", "data": "it's"])
        #expect(tree["buckets"]?.items?.map(\.text) == ["raw", "7", "true"])
        #expect([tree["node"], tree["node"]?.entries?["data"], tree["buckets"]].map { $0?.line } == [2, 4, 5])
        #expect(try YAMLNode.parse("# nothing\n").isNull)
    }

    @Test("Only a plain null is no value")
    func nulls() throws {
        for value in ["", "~", "null", "Null", "NULL"] {
            #expect(try YAMLNode.parse("a: \(value)").entries?["a"]?.isNull == true, "\(value)")
        }
        for value in ["'null'", "\"null\"", "!!str null", "|-\n  null"] {
            #expect(try YAMLNode.parse("a: \(value)").entries?["a"]?.text == "null", "\(value)")
        }
    }

    @Test(
        "Invalid documents are errors with a line and without content",
        arguments: [
            ("a: secret\nb: [secret", 2), ("a: 1\na: secret\n", 2), ("a: *secret\n", 1), ("? [secret]\n: 1\n", 1),
            ("a: 1\n---\nb: secret\n", 2), ("a: \u{1}secret\n", 1), ("a: 1\nb: !vault secret\n", 2),
        ] as [(String, Int)]
    )
    func errors(text: String, line: Int) throws {
        let error = #expect(throws: YAMLError.self) { try YAMLNode.parse(text) }
        #expect((error?.line ?? 0) >= line)
        #expect(error?.description.contains("secret") == false)
    }

    @Test("An error names the line of a control character, and a tab as its cause")
    func causes() {
        let control = #expect(throws: YAMLError.self) { try YAMLNode.parse("a: 1\nb: 2\n\u{1A}") }
        #expect(control?.line == 3)
        let tab = #expect(throws: YAMLError.self) { try YAMLNode.parse("a:\n\tb: 2\n") }
        #expect(tab?.line == 2 && tab?.reason.contains("not with tabs") == true)
    }

    @Test("Nesting is bounded")
    func depth() {
        let text = String(repeating: "[", count: 500) + String(repeating: "]", count: 500)
        #expect(throws: YAMLError.self) { try YAMLNode.parse(text) }
    }
}
