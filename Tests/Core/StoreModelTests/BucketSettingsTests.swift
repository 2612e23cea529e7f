import StoreModel
import Testing

struct BucketSettingsTests {
    @Test("A bucket has one document of each kind, sorted by kind")
    func documents() {
        var settings = BucketSettings(documents: [
            BucketDocument(.tagging, [4]), BucketDocument(.policy, [1]), BucketDocument(.tagging, [5]),
        ])
        #expect(settings[.tagging] == [5] && settings[.policy] == [1] && settings[.cors] == nil)
        let ordered = BucketSettings(documents: [BucketDocument(.policy, [1]), BucketDocument(.tagging, [5])])
        #expect(settings == ordered && settings.encoded == ordered.encoded)
        settings[.policy] = nil
        #expect(settings[.policy] == nil && settings[.tagging] == [5])
    }

    @Test("Unsorted documents and duplicates are refused")
    func wrongOrder() throws {
        func bytes(_ kinds: BucketDocument.Kind...) -> [UInt8] {
            var writer = ByteWriter()
            writer.write(UInt8(0))
            ACL().encode(into: &writer)
            writer.writeList(kinds) { BucketDocument($1, []).encode(into: &$0) }
            return writer.bytes
        }
        #expect(try BucketSettings(decoding: bytes(.policy, .cors))[.cors] == [])
        for wrong in [bytes(.cors, .policy), bytes(.cors, .cors)] {
            #expect(throws: RecordError.invalid("order of documents")) {
                try BucketSettings(decoding: wrong)
            }
        }
    }

    @Test("A document is replaced only if it is unchanged since the client read it (compare-and-swap)")
    func replacement() {
        var settings = BucketSettings()
        settings.set(.replacement(.cors, of: [1], by: [2]))
        #expect(settings[.cors] == nil, "An absent document differs from [1].")
        settings.set(.replacement(.cors, of: nil, by: [2]))
        #expect(settings[.cors] == [2])
        settings.set(.replacement(.cors, of: nil, by: [3]))
        #expect(settings[.cors] == [2])
        settings.set(.replacement(.cors, of: [2], by: nil))
        #expect(settings[.cors] == nil)
    }

    @Test("Each setting changes its own field only")
    func fields() {
        var settings = BucketSettings()
        settings.set(.versioning(.enabled))
        #expect(settings == BucketSettings(versioning: .enabled))
        settings.set(.access(ACL(owner: "o")))
        #expect(settings == BucketSettings(versioning: .enabled, access: ACL(owner: "o")))
        settings.set(.document(.policy, [7]))
        #expect(settings[.policy] == [7] && settings.versioning == .enabled)
        #expect(settings.access.owner == "o")
    }

    @Test("Only the settings that writes depend on fence them")
    func fencing() {
        for kind in BucketDocument.Kind.allCases {
            let isFenced = [.lifecycle, .objectLock, .encryption, .upstream, .notification, .replication, .pointTarget]
                .contains(kind)
            #expect(BucketSetting.document(kind, nil).bindsWrites == isFenced)
            #expect(BucketSetting.replacement(kind, of: nil, by: []).bindsWrites == isFenced)
        }
        #expect(BucketSetting.versioning(.never).bindsWrites)
        #expect(!BucketSetting.access(ACL()).bindsWrites)
    }
}
