import StoreModel
import Testing

struct ObjectLockTests {
    private static func lock(_ mode: Retention.Mode) -> ObjectLock {
        ObjectLock(retention: Retention(mode, until: 100))
    }

    @Test(
        "A retention refuses deletions before its end, and all without a confirmed time",
        arguments: Retention.Mode.allCases
    )
    func deletion(mode: Retention.Mode) {
        let lock = Self.lock(mode)
        #expect(lock.refusalOfDeletion(by: LockAuthority(now: 99)) == .locked)
        #expect(lock.refusalOfDeletion(by: LockAuthority(now: 100)) == nil)
        #expect(lock.refusalOfDeletion(by: .none) == .timeUnconfirmed)
        #expect(ObjectLock().refusalOfDeletion(by: .none) == nil)
    }

    @Test("A bypass lifts GOVERNANCE, but neither COMPLIANCE nor a legal hold")
    func bypass() {
        let authority = LockAuthority(now: 1, bypassesGovernance: true)
        #expect(Self.lock(.governance).refusalOfDeletion(by: authority) == nil)
        #expect(Self.lock(.compliance).refusalOfDeletion(by: authority) == .locked)
        #expect(ObjectLock(legalHold: true).refusalOfDeletion(by: authority) == .locked)
        #expect(ObjectLock(legalHold: false).refusalOfDeletion(by: authority) == nil)
    }

    @Test("A retention in force may be repeated or extended, and nothing else", arguments: Retention.Mode.allCases)
    func replacement(mode: Retention.Mode) {
        let (lock, authority) = (Self.lock(mode), LockAuthority(now: 1))
        for until: UInt64 in [100, 101] {
            #expect(lock.refusal(ofRetention: Retention(mode, until: until), by: .none) == nil)
        }
        let other = Retention(mode == .governance ? .compliance : .governance, until: 200)
        for new in [nil, Retention(mode, until: 99), other] {
            #expect(lock.refusal(ofRetention: new, by: authority) == .locked)
            #expect(lock.refusal(ofRetention: new, by: LockAuthority(now: 100)) == nil)
        }
    }

    @Test("A minority of wrong clocks moves the confirmed time neither forward nor back")
    func clocks() {
        let (right, year) = (UInt64(2_000_000_000_000_000), UInt64(365 * 86_400_000_000))
        func time(_ clocks: [UInt64], of members: Int) -> ClosedRange<UInt64>? {
            ConfirmedTime(clocks: clocks.map { $0...$0 + 5 }, members: members)?.microseconds
        }
        for wrong in [right - year, right + year] {
            #expect(time([wrong, right, right + 1], of: 3) == right...right + 6)
            #expect(time([wrong, right], of: 3) == nil)
            #expect(time([wrong, wrong, right, right], of: 4) == nil)
            #expect(time([wrong, wrong, right, right, right], of: 5) == right...right + 5)
        }
        #expect(time([right], of: 3) == nil)
        #expect(time([right], of: 1) == right...right + 5)
    }

    @Test("A version with a lock is decoded as it was encoded; one without keeps its old form")
    func encoding() throws {
        var version = Version(
            id: VersionID(high: 1, low: 2),
            etag: "e",
            size: 1,
            modified: HybridTime(microseconds: 3),
            checksums: [],
            content: .inline([4]),
            attributes: ObjectAttributes(metadata: ObjectMetadata())
        )
        let plain = version.encoded
        version.lock = ObjectLock(retention: Retention(.compliance, until: 258), legalHold: true)
        #expect(version.encoded.dropFirst(plain.count) == [1, 2, 0, 0, 0, 0, 0, 0, 1, 2, 1, 1])
        #expect(try Version(decoding: version.encoded) == version)
    }
}
