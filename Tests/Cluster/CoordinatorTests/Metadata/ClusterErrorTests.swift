import MetadataClient
import ObjectStore
import Register
import Testing

struct ClusterErrorTests {
    private struct Timeout: Error, CustomStringConvertible {
        let description = "timed out after 2 s"
    }

    @Test("A log line has the code, what happened, the values and the cause")
    func description() {
        let error = ClusterError(.quorumUnavailable, facts: ["needed": "2", "answered": "1"], cause: Timeout())
        #expect(
            "\(error)" == "quorumUnavailable: too few nodes replied (answered: 1, needed: 2)"
                + "; cause: timed out after 2 s"
        )
        let replaced = ClusterError(.busy, "the object was replaced")
        #expect("\(replaced)" == "busy: the object was replaced")
    }

    @Test("Every code says what happened", arguments: ClusterError.Code.allCases)
    func explanation(code: ClusterError.Code) {
        let text = "\(ClusterError(code))"
        #expect(text.hasPrefix("\(code.rawValue): ") && text.count > code.rawValue.count + 10)
    }

    @Test("An error after the change was chosen does not claim that nothing was written")
    func afterWrite() {
        #expect(ClusterError(.quorumUnavailable).afterWrite.code == .outcomeUnknown)
        #expect(ClusterError(.uploadNotFound).afterWrite.code == .uploadNotFound)
    }

    @Test("A fence asks for a retry: the deletion of a bucket that is not empty raises one, too")
    func fenced() {
        #expect(ClusterError(RegisterError.fenced(generation: 2)).code == .busy)
    }
}
