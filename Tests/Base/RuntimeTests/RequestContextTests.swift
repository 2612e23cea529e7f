import Logging
import Runtime
import Testing

struct RequestContextTests {
    private let context = RequestContext(id: 0x0AB_CDEF)

    @Test("The request id is written as clients see it: 16 upper-case hexadecimal digits")
    func text() {
        #expect("\(self.context)" == "0000000000ABCDEF")
    }

    @Test("Tasks that a request starts log its id, others log none")
    func metadata() async {
        let provider = Logger.MetadataProvider.request
        #expect(provider.get().isEmpty)
        let metadata = await RequestContext.$current.withValue(self.context) {
            await Task { provider.get() }.value
        }
        #expect(metadata == ["request_id": "0000000000ABCDEF"])
    }
}
