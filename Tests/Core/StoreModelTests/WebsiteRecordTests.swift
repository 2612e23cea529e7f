import StoreModel
import Testing

struct WebsiteRecordTests {
    @Test("A domain has one spelling, and only the characters of a host name")
    func domainNames() {
        #expect(DomainName("WWW.Example.COM.")?.text == "www.example.com")
        #expect(DomainName(String(repeating: "a.", count: 127))?.text.utf8.count == DomainName.bytesMax)
        let tooLong = [String(repeating: "a", count: 64), String(repeating: "a.", count: 127) + "a"]
        for text in ["", ".", "a..b", "a.b..", "-a.b", "a-.b", "*.b", "a:80", "a/b", "a@b", "a b", "\u{212A}.b"]
            + tooLong
        {
            #expect(DomainName(text) == nil, "\(text)")
        }
    }

    @Test(
        "The record of servers keeps the bytes of release 0.3.0 until it has a domain; domains are distinct and sorted"
    )
    func domains() throws {
        var record = ServersRecord()
        #expect(record.encoded == [1, 0, 0, 0, 0, 0, 0, 0, 0])
        let bucket = try #require(BucketName("blog"))
        let domains = ["a.example", "b.example"].compactMap(DomainName.init).map {
            SiteDomain($0, bucket: bucket, bucketID: BucketID(7))
        }
        record.domains = domains
        #expect(record.encoded.first == 2)
        #expect(try ServersRecord(decoding: record.encoded) == record)
        for invalid in [Array(domains.reversed()), [domains[0], domains[0]]] {
            record.domains = invalid
            #expect(throws: RecordError.invalid("domains")) { try ServersRecord(decoding: record.encoded) }
        }
    }

    @Test("A snapshot remembers that a publication has created it, and no backup restores a publication")
    func publication() throws {
        var snapshot = Snapshot(closing: 3, created: HybridTime(microseconds: 1), name: nil, isProtected: true)
        snapshot.isOfSite = true
        #expect(try Snapshot(decoding: snapshot.encoded).isOfSite)
        var settings = BucketSettings()
        settings.publication = Publication(generation: 3, time: HybridTime(microseconds: 2))
        #expect(try BucketSettings(decoding: settings.encoded).publication?.generation == 3)
        #expect(settings.format == .third)
        #expect(BucketDocument.Kind.restored.contains(.website) && !BucketDocument.Kind.restored.contains(.publication))
    }
}
