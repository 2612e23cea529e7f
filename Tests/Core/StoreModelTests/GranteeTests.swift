import StoreModel
import Testing

struct GranteeTests {
    @Test("The group LogDelivery is encoded as a userwhose id is the URI of the group")
    func logDelivery() throws {
        let uri = Array("http://acs.amazonaws.com/groups/s3/LogDelivery".utf8)
        let bytes = [1, 0, 0, 0, UInt8(uri.count)] + uri
        #expect(Grantee.logDelivery.encoded == bytes)
        #expect(try Grantee(decoding: bytes) == .logDelivery)
        #expect(uri.count <= ACL.ownerBytes)
    }
}
