import StoreModel
import Testing

struct SignOutsRecordTests {
    private func session(_ key: String, _ number: UInt64, expiry: UInt64) -> SignOutsRecord.Entry {
        SignOutsRecord.Entry(accessKey: key, session: number, expiry: expiry)
    }

    @Test("However many sessions of a key end, none comes back, and other keys keep theirs")
    func bounded() throws {
        var record = SignOutsRecord()
        record.add(self.session("other", 1, expiry: 500), at: 0)
        let ended = (1...200).map { self.session("key", $0, expiry: 100 + $0 * 37 % 101) }
        for (index, session) in ended.enumerated() {
            let isAdded = record.add(session, at: 0)
            #expect(isAdded && ended[...index].allSatisfy(record.contains))
            #expect(record.entries.count <= 1 + SignOutsRecord.keyEntriesMax)
        }
        #expect(record.contains(self.session("other", 1, expiry: 500)))
        #expect(!record.contains(self.session("other", 2, expiry: 100)))
        #expect(!record.contains(self.session("key", 999, expiry: 201)))
        #expect(try SignOutsRecord(body: record.encoded) == record)
    }

    @Test("An entry is dropped once its session has expired")
    func expiry() {
        var record = SignOutsRecord()
        record.add(self.session("a", 1, expiry: 10), at: 0)
        record.add(self.session("b", 2, expiry: 20), at: 11)
        let expected: [UInt8] =
            [1, 0, 0, 0, 1] + [0, 0, 0, 1, 0x62] + [0, 0, 0, 0, 0, 0, 0, 2] + [0, 0, 0, 0, 0, 0, 0, 20]
        #expect(record.encoded == expected)
    }
}
