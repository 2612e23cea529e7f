import AdminAPI
import Placement
import StoreModel
import Testing

@testable import Administration
@testable import triolet

struct LayoutCandidatesTests {
    private typealias Request = LayoutChangeRequest

    private static func node(_ high: UInt64, _ name: String) -> LayoutNode {
        LayoutNode(
            id: NodeID(high: high, low: 1),
            name: name,
            zone: "z",
            capacityBytes: 1,
            address: "\(name):\(high >> 60)"
        )
    }

    private let old = Self.node(0x1111_0000_0000_0000, "n2")
    private let other = Self.node(0x2222_0000_0000_0000, "n3")
    private let new = Self.node(0x3333_0000_0000_0000, "n2")

    private func resolve(_ change: LayoutChangeRequest, waiting: [LayoutNode]? = nil) throws -> MembershipChange {
        let candidates = LayoutCandidates(members: [self.old, self.other], waiting: waiting ?? [self.new])
        return try candidates.resolve(change)
    }

    @Test("A new node replaces the member of its name, found by name, id or address")
    func replaced() throws {
        let expected = MembershipChange.replace(self.old.id, by: self.new)
        for old in ["n2", "1111", "\(self.old.id)"] {
            for new in [nil, "n2", "33330", "n2:3"] where new != nil || old == "n2" {
                let change = Request(replace: .init(old: old, new: new))
                #expect(try self.resolve(change) == expected)
            }
        }
        #expect(try self.resolve(Request(add: "n2")) == .add(self.new))
        #expect(try self.resolve(Request(remove: "n2")) == .remove(self.old.id))
    }

    @Test("Unknown and ambiguous names are errors")
    func refused() {
        let twin = Self.node(0x3334_0000_0000_0000, "n2")
        for change in [
            Request(add: "n3"), Request(remove: "n9"), Request(remove: "111"),
            Request(replace: .init(old: "n3", new: nil)),
        ] {
            #expect { try self.resolve(change) } throws: {
                ($0 as? AdminError)?.kind == .unknown
            }
        }
        #expect(throws: AdminError.self) {
            try self.resolve(Request(add: "n2"), waiting: [self.new, twin])
        }
        #expect(throws: AdminError.self) { try self.resolve(Request()) }
        #expect(throws: AdminError.self) { try self.resolve(Request(add: "n2", remove: "n3")) }
    }
}
