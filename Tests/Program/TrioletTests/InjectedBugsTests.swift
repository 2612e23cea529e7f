import CommandSupport
import Coordinator
import Runtime
import Testing

@testable import NodeProcess
@testable import NodeSettings
@testable import triolet

struct InjectedBugsTests {
    private func peer(_ address: String) throws -> NodeConfiguration.Peer {
        let name = try #require(SocketName(address))
        return .init(listen: name, advertise: name, seeds: [], secret: nil)
    }

    @Test("No bug is injected unless the variable for it is set")
    func kept() throws {
        #expect(try InjectedBugs.requested(by: ["PATH": "/bin"], of: self.peer("10.0.0.1:7332")) == [])
    }

    @Test("Bugs are injected only into nodes that other machines cannot reach")
    func oneMachine() throws {
        let asked = [InjectedBugs.variable: InjectedBugs.quorumOfOne]
        #expect(
            try InjectedBugs.requested(by: asked, of: self.peer("127.0.0.1:7332")) == [
                .registerQuorumOfOne, .chunkQuorumOfOne,
            ]
        )
        for address in ["10.0.0.1:7332", "0.0.0.0:7332", "n1.example:7332"] {
            #expect(throws: Failure.self) {
                try InjectedBugs.requested(by: asked, of: self.peer(address))
            }
        }
    }

    @Test("A node does not start with an unknown value")
    func unknownValue() throws {
        for value in ["", "1", "true"] {
            #expect(throws: Failure.self) {
                try InjectedBugs.requested(by: [InjectedBugs.variable: value], of: self.peer("127.0.0.1:7332"))
            }
        }
    }
}
