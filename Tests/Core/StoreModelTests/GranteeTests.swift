import StoreModel
import Testing

struct GranteeTests {
    /// 0.1.0 reads tag 1 as a user; with another tag it could not decode the bucket any more.
    @Test("The group LogDelivery is encoded as a user, so that 0.1.0 can read its grants")
    func logDelivery() throws {
        let uri = Array("http://acs.amazonaws.com/groups/s3/LogDelivery".utf8)
        let bytes = [1, 0, 0, 0, UInt8(uri.count)] + uri
        #expect(Grantee.logDelivery.encoded == bytes)
        #expect(try Grantee(decoding: bytes) == .logDelivery)
        #expect(uri.count <= AccessList.ownerBytes)
    }
}
