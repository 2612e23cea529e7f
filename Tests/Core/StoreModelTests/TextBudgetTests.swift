import StoreModel
import Testing

struct TextBudgetTests {
    private static func text(bytes: Int) -> String { String(repeating: "é", count: bytes / 2) }

    @Test("ASCII is free; other text is bounded in each value and in the sum")
    func bounds() throws {
        var budget = TextBudget(of: "all", bytesMax: 10)
        try budget.charge(String(repeating: "a", count: 1_000) + "ééé", named: "one", upTo: 6)
        var error = #expect(throws: TextBudget.Exceeded.self) {
            try budget.charge("éé", named: "two", upTo: 3)
        }
        #expect(error?.subject == "two")
        try budget.charge("語\u{FFFD}", named: "three", upTo: 6)
        error = #expect(throws: TextBudget.Exceeded.self) {
            try budget.charge("é", named: "four", upTo: 6)
        }
        #expect(error?.subject == "all")
    }

    @Test(
        "A protocol field has the short limit in any case of its name, and text of users has not",
        arguments: [
            ("x-amz-\u{212A}", false), ("Range", false), ("versionId", false), ("X-Amz-Copy-Source-If-Match", false),
            ("X-Amz-Copy-Source", true), ("x-amz-meta-a", true), ("prefix", true), ("Cookie", true),
        ]
    )
    func fields(name: String, isText: Bool) throws {
        var budget = TextBudget(of: "all", bytesMax: .max)
        try budget.charge(Self.text(bytes: TextBudget.fieldBytes), ofField: name)
        let longer = Self.text(bytes: TextBudget.fieldBytes + 2)
        #expect(((try? budget.charge(longer, ofField: name)) != nil) == isText)
    }

    @Test(
        "A string of JSON costs the bytes that it stands for",
        arguments: [
            (#"["é語"]"#, 5), (#"["\u00e9\u8A9E\u0041"]"#, 5), (#"["\ud840\udc00"]"#, 4), (#"["é\"é"]"#, 4),
            (#"["\\u00e9\\", "é"]"#, 2), (#"{"ééé" : "é"}"#, 2), (#"["é\"#, 2),
        ]
    )
    func json(document: String, longest: Int) throws {
        var budget = TextBudget(of: "all", bytesMax: .max)
        try budget.charge(json: Array(document.utf8), valuesUpTo: longest)
        #expect(throws: TextBudget.Exceeded.self) {
            try budget.charge(json: Array(document.utf8), valuesUpTo: longest - 1)
        }
    }

    @Test("Tags and metadata are equal only if their bytes are")
    func exact() {
        #expect(Set([StoreModel.Tag(key: "k", value: "\u{C5}"), .init(key: "k", value: "\u{212B}")]).count == 2)
        #expect(ObjectMetadata.NamedValue(name: "n", value: "\u{C5}") != .init(name: "n", value: "\u{212B}"))
    }
}
