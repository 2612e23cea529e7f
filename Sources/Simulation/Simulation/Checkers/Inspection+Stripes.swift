import ChunkStore
import NIOCore
import PeerProtocol
import Placement
import SimulatedRuntime
import StorageNode
import StoreModel
import Wire

/// Checks of coded content.
extension Inspection {
    private struct Copy {
        let member: Member
        let place: Int
        let slice: ChunkSlice
    }

    /// The intact copies of all chunks of a stripe.
    private func copies(of stripe: Stripe) async -> [Copy] {
        var copies: [Copy] = []
        for member in self.cluster.members {
            for (place, chunk) in stripe.chunks.enumerated() {
                guard case .blocks(let slice)? = await self.request(member, .readChunk(chunk, blocks: nil)) else {
                    continue
                }
                copies.append(Copy(member: member, place: place, slice: slice))
            }
        }
        return copies
    }

    private static func table(among copies: [Copy], of stripe: Stripe) -> StripeTable? {
        copies.first { $0.place >= stripe.code.data }.flatMap {
            StripeTable(in: $0.slice, of: stripe)
        }
    }

    /// Describes a stripe of the runs that would not survive the loss of one node (rule E12).
    ///
    /// If a node has lost chunks already, the stripe only has to be readable.
    func stripeAtRisk(in runs: [SegmentRun]) async -> String? {
        for sized in runs.stripes {
            // A chunk may move from a node that is read later to one that was read earlier.
            guard await self.risk(of: sized) != nil, await self.risk(of: sized) != nil,
                let risk = await self.risk(of: sized)
            else { continue }
            return risk
        }
        return nil
    }

    private func risk(of sized: SizedStripe) async -> String? {
        let wasDamaged = self.damagedReplicas > 0
        let copies = await self.copies(of: sized.stripe)
        let losses = wasDamaged || self.damagedReplicas > 0 ? ["no node"] : self.cluster.members.map(\.name)
        for lost in losses {
            let left = copies.filter { $0.member.name != lost }
            let places = Set(left.map(\.place))
            // A borrowed run may end inside the stripe, so only the table has its size.
            let needed = Self.table(among: left, of: sized.stripe)?.headers.count ?? .max
            guard places.count < needed, !places.isSuperset(of: 0..<sized.dataChunks) else { continue }
            let all = copies.map { "\($0.member.name):\($0.place)" }
            return "stripe \(sized.stripe) is unreadable without \(lost), its chunks are \(all)"
        }
        return nil
    }

    /// Checks that each chunk of the runs' stripes is at its primary location and nowhere else, that the parity matches
    /// the data, and that no two chunks share a disk without need.
    ///
    /// - Precondition: Faults have ended, and repair has had time to finish.
    func checkStripes(in runs: [SegmentRun], by layout: Layout) async {
        for stripe in runs.stripes.map(\.stripe) {
            let copies = await self.copies(of: stripe).sorted { $0.place < $1.place }
            guard let table = Self.table(among: copies, of: stripe), let locations = layout.locations(of: stripe),
                copies.map(\.place) == SizedStripe(stripe, dataChunks: table.headers.count).places,
                copies.allSatisfy({ $0.member.id == locations[$0.place] })
            else {
                let all = copies.map { "\($0.member.name):\($0.place)" }
                self.history.report(Violation(.notRepaired, "stripe \(stripe) has the chunks \(all)"))
                continue
            }
            let data = copies.prefix(table.headers.count)
            let coder = StripeCoder(encoding: stripe.code, chunkBytes: table.parityBytes)
            for copy in data { coder.add(copy.slice.blocks, from: copy.place) }
            let parity = coder.parity(of: data.map { StoredChunk($0.slice).header })
            if copies.dropFirst(data.count).contains(where: {
                parity[$0.place] != StoredChunk($0.slice)
            }) {
                self.history.report(Violation(.contentAtRisk, "the parity of \(stripe) is wrong"))
            }
            for member in self.cluster.members {
                await self.checkDisks(
                    of: member,
                    copies.filter { $0.member === member }.map { stripe.chunk(at: $0.place) }
                )
            }
        }
    }

    private func checkDisks(of member: Member, _ chunks: [ChunkName]) async {
        guard chunks.count > 1, let disks = member.node?.disks.store,
            disks.status.dropFirst().count(where: { $0.state == .inService }) >= chunks.count
        else { return }
        var used: Set<UInt8?> = []
        for chunk in chunks {
            used.insert(await member.machine.perform { try? await disks.disk(of: chunk) } ?? nil)
        }
        guard used.count < chunks.count else { return }
        self.history.report(Violation(.contentAtRisk, "\(chunks) share a disk of \(member.name)"))
    }
}
