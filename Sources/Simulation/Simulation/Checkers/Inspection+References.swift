import Content
import Coordinator
import ObjectStore
import PeerProtocol
import Placement
import Register
import StorageNode
import StoreModel

extension Inspection {
    /// Checks that every live version has a reference to its manifest, that the manifest is sealed, and that a
    /// chain of references leads from it to the owner of each of its chunks.
    ///
    /// Holds at any time, also during operations. A missing reference is reported only if no machine was down and the
    /// version is still live afterwards.
    func checkReferences(keys: Int) async {
        let crashCounts = self.crashCounts
        guard !crashCounts.contains(nil) else { return }
        for (key, register, version) in await self.liveVersions(keys: keys) {
            guard let problem = await self.missingReference(of: version, in: register) else { continue }
            let now = await self.liveVersions(keys: keys)
            guard crashCounts == self.crashCounts, now.contains(where: { $0.version.id == version.id }) else {
                continue
            }
            self.report(key, version, problem)
        }
    }

    /// Checks the references of versions that are live according to the chosen value.
    ///
    /// A deletion that only a minority has accepted must not remove references.
    func checkChosenReferences(keys: Int) async {
        let crashCounts = self.crashCounts
        guard !crashCounts.contains(nil), let bucket = await self.bucket() else { return }
        for key in 0..<keys {
            let register = RegisterKey.object(bucket, self.cluster.name(key).key)
            for version in await self.chosenVersions(of: register) {
                guard let problem = await self.missingReference(of: version, in: register) else { continue }
                let now = await self.chosenVersions(of: register)
                guard crashCounts == self.crashCounts, now.contains(where: { $0.id == version.id }) else { continue }
                self.report(key, version, problem)
            }
        }
    }

    private func report(_ key: Int, _ version: Version, _ problem: String) {
        let details = "k\(key), tag \(Self.tag(version)), \(problem)"
        self.history.report(Violation(.contentAtRisk, details))
    }

    /// Describes a missing reference of a version; nil if there is none, or it is inline.
    private func missingReference(of version: Version, in register: RegisterKey) async -> String? {
        guard case .manifest(let manifest, _, let digest, _) = version.content else { return nil }
        let record = await self.record(of: manifest)
        guard let record, record.state == .sealed, record.list.digest == digest,
            record.references.contains(where: { $0.owner == .version(register, version.id) })
        else {
            return "has no reference to its manifest \(manifest), which is \(Self.text(record))"
        }
        var keepers: Set = [manifest]
        var borrowers = [(manifest: manifest, record: record)]
        while let borrower = borrowers.popLast() {
            for lender in borrower.record.borrows {
                let lent = await self.record(of: lender)
                guard let lent, lent.references.contains(where: { $0.owner == .manifest(borrower.manifest) }) else {
                    return "borrows from manifest \(lender) without a reference; it is \(Self.text(lent))"
                }
                if keepers.insert(lender).inserted { borrowers.append((lender, lent)) }
            }
        }
        let stray = record.segments.first { !keepers.contains($0.manifest) }
        return stray.map { "lists chunks of manifest \($0.manifest), which none of its lenders keeps" }
    }

    private static func text(_ record: ManifestRecord?) -> String {
        record.map { "\($0.state), with \($0.references.count) references" } ?? "absent"
    }

    private func chosenVersions(of register: RegisterKey) async -> [Version] {
        guard let value = await self.agreed(register), let record = try? ObjectRecord(value) else { return [] }
        return record.holders
    }

    /// The value that a majority of a register's replicas has accepted at one ballot; nil if there is none, or it has
    /// no row.
    func agreed(_ key: RegisterKey) async -> RegisterValue? {
        let layouts = self.cluster.members.lazy.compactMap { $0.node?.layouts.layout }
        guard let layout = layouts.first, !layout.isJoint else { return nil }
        let replicas = layout.replicaSet(of: key.partition)
        var rows: [(ballot: Ballot, value: RegisterValue)] = []
        for member in self.cluster.members {
            guard let node = member.node, replicas.contains(node.id),
                case .register(.row(let accepted, let value))? = await self.request(member, .register(key, .read)),
                let value
            else { continue }
            rows.append((accepted, value))
        }
        return rows.first { row in
            rows.count { $0.ballot == row.ballot } > replicas.count / 2
        }?.value
    }

    /// Checks that the manifests of open uploads are not deleted (I6).
    func checkOpenManifests(keys: Int) async {
        for (register, upload) in await self.openUploads() {
            guard let value = await self.agreed(.manifest(upload.manifest)), self.isDeleted(value),
                (try? await self.agreed(register).names(upload.manifest, entry: .upload(upload.id))) == true
            else { continue }
            let details = "manifest \(upload.manifest) of an open upload in \(register) is deleted"
            self.history.report(Violation(.contentAtRisk, details))
        }
    }

    private func isDeleted(_ value: RegisterValue) -> Bool {
        guard let body = value.body else { return true }
        return (try? ManifestRecord(decoding: body))?.state == .deleted
    }

    /// Checks that deleted manifests stay deleted (I2).
    func checkDeletedManifests() async {
        for manifest in self.manifests() {
            guard let value = await self.agreed(.manifest(manifest)), value.changeNumber > 0 else { continue }
            let isDeleted = self.isDeleted(value)
            guard self.history.record(manifest, isDeleted: isDeleted), !isDeleted else { continue }
            self.history.report(Violation(.contentAtRisk, "the deleted manifest \(manifest) exists again"))
        }
    }
}
