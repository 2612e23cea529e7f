import CommandSupport
import NodeSettings
import Testing

@testable import triolet

struct FoldedKeysTests {
    @Test("A download that cannot remember a further key refuses it, and forgets no other")
    func bounded() throws {
        let keys = FoldedKeys(bytesMax: 200)
        try keys.claim("a")
        #expect(throws: Failure.self) { try keys.claim("b") }
        #expect(throws: Failure.self) { try keys.claim("A") }
        try keys.claim("a")
    }
}
