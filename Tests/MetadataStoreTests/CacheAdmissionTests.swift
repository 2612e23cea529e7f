import Testing

@testable import MetadataStore

struct CacheAdmissionTests {
    private static func admissions(_ count: Int, isFull: (Int) -> Bool) -> [Bool] {
        let admission = CacheAdmission()
        return (0..<count).map { lookup in admission.admits { isFull(lookup) } }
    }

    @Test("A cache with room admits every lookup, also after it has been full")
    func room() {
        let admissions = Self.admissions(4_096) { $0 < 2_000 }
        #expect(admissions[..<2_048].contains(false) && !admissions[2_048...].contains(false))
    }

    @Test(
        "A full cache admits one lookup in 16, of each key of a repeated sequence",
        arguments: [1, 2, 3, 16, 32]
    )
    func full(keys: Int) {
        let admissions = Self.admissions(1_600 * keys) { _ in true }
        for key in 0..<keys {
            let count = stride(from: key, to: admissions.count, by: keys).count { admissions[$0] }
            #expect((90...110).contains(count))
        }
    }
}
