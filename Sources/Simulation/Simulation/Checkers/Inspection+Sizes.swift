import Content
import PeerProtocol
import Placement
import Register
import StorageNode
import StoreModel

extension Inspection {
    /// Comparisons of one node; background work may change a row during one.
    private static let comparisonsMax = 3

    /// Checks that the sizes which each node has kept are those of the versions in its rows.
    func checkSizes() async {
        let registers = self.keys { $0.partition != .system }
        let buckets = Set(registers.compactMap(\.bucket)).sorted()
        for member in self.cluster.members {
            var problem: String?
            for _ in 0..<Self.comparisonsMax {
                guard case .usage(let sizes)? = await self.request(member, .usage(buckets)), !sizes.isEmpty else {
                    continue
                }
                let kept = sizes.reduce(.zero, +)
                let truth = await self.sizes(of: registers, on: member)
                problem = kept == truth ? nil : "\(member.name) has counted \(kept), and has \(truth)"
                if problem == nil { break }
            }
            if let problem { self.history.report(Violation(.wrongSizes, problem)) }
        }
    }

    /// The sizes of a node's rows, from decoded records and archive pages.
    private func sizes(of registers: [RegisterKey], on member: Member) async -> Usage {
        var usage = Usage.zero
        var open = Set<UploadID>()
        var parts = [UploadID: Int64]()
        for key in registers {
            guard case .register(.row(_, let value?))? = await self.request(member, .register(key, .read)),
                let body = value.body
            else { continue }
            switch key {
            case .object:
                if let record = try? ObjectRecord(decoding: body) {
                    usage += await self.sizes(of: record)
                }
            case .upload(_, _, let id):
                if (try? UploadRecord(decoding: body))?.isClosed == false { open.insert(id) }
            case .part(_, _, let id, _):
                let size = Int64((try? PartRecord(decoding: body))?.countedBytes ?? 0)
                parts[id, default: 0] += size
            case .manifest(let manifest):
                guard let record = try? ManifestRecord(decoding: body), record.state == .sealed else { continue }
                usage.ownedBytes += Int64(record.segments.filter { $0.manifest == manifest }.bytes ?? 0)
            case .deadLetter, .bucket, .layout, .accessKeys, .quotas, .jobs, .signOuts, .clusterKeys, .servers: break
            }
        }
        usage.uploads = Int64(open.count)
        usage.uploadBytes = open.reduce(0) { $0 + parts[$1, default: 0] }
        return usage
    }

    private func sizes(of record: ObjectRecord) async -> Usage {
        var usage = Usage.zero
        let kept = record.revisions.ownedVersions
        for version in record.versions + record.revisions.chargedVersions + (await self.archive(of: record)).versions {
            if version.isMarker {
                usage.markers += 1
            } else if version.id == record.current?.id {
                usage.objects = 1
                usage.bytes = Int64(version.size)
            } else {
                usage.oldVersions += 1
                usage.oldBytes += Int64(version.size)
            }
        }
        for case .inline(let bytes) in (record.versions + kept).map(\.content) {
            usage.ownedBytes += Int64(bytes.count)
        }
        return usage
    }
}
