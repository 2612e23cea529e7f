import Encryption
import NIOCore
import StoreModel
import TestSupport
import Testing
import Wire

@testable import ClusterSupport

/// Golden files: the example of docs/protocol/encryption.md, which another library has computed.
struct EncryptionFormatTests {
    private let page: DocumentedBytes
    private let keys: ClusterKeys

    init() throws {
        self.page = try DocumentedBytes(page: "docs/protocol/encryption.md")
        self.keys = try ClusterKeys(parsing: "default 1 " + String(repeating: "aa", count: 32))
    }

    @Test("The documented version decrypts, and a block's nonce is its number in the body")
    func version() throws {
        let encryption = try VersionEncryption(decoding: self.page.bytes("version"))
        #expect(try encryption.encoded == self.page.bytes("version"))
        let key = try #require(self.keys.unwrap(encryption.key))
        let content = key.content(inline: try self.page.bytes("ciphertext"), encryption)
        #expect(content == Array("hello".utf8))
        let dataKey = try #require(encryption.extent?.key.flatMap(key.dataKey))
        let plain = StoredChunk.encode(ByteBuffer(string: "hello"), with: .raw)
        let fourth = dataKey.encrypt(plain, at: 3 * UInt64(Limit.blockBytes))
        #expect(try fourth.table[0].tag?.encoded == self.page.bytes("tag of block 3"))
    }

    @Test("A customer's key unwraps the documented key, and gives the documented ETag")
    func customer() throws {
        let customer = try #require(CustomerKey([UInt8](repeating: 0xAA, count: 32)))
        let wrapped = try WrappedKey(decoding: self.page.bytes("customer key"))
        let etag = customer.unwrap(wrapped)?.etag(forMD5: "5d41402abc4b2a76b9719d911017c592")
        #expect(try etag == Hexadecimal.text(self.page.bytes("etag")))
    }

    @Test("The register of cluster keys has the documented bytes")
    func register() throws {
        let (node, versions) = (NodeID(high: 1, low: 2), self.keys.versions)
        var record = ClusterKeysRecord()
        record.add(.init(node: node, ids: versions.map(\.id), finished: nil), keys: versions, members: [node], epoch: 1)
        #expect(try record.encoded == self.page.bytes("cluster keys"))
    }
}
