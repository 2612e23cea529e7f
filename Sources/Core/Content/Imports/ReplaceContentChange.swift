package import Register
package import StoreModel

/// Gives a version new stored bytes with the same content, after the old ones were lost.
///
/// Clients see no difference: id, position, time, tags, lock and origin stay as they are when the change is applied, so
/// it cannot undo theirs. It is a compare-and-swap on the manifest, and also reaches the revisions that snapshots show.
/// Source: docs/protocol/imports.md, rule UP-10.
package struct ReplaceContentChange: PagedChange {
    package enum Outcome: Hashable, Sendable {
        case replaced(Version)
        /// The key no longer has the version with the lost manifest; nothing changes.
        case overtaken
        case refused(WriteRefusal)
    }

    private let new: Version
    private let lost: ManifestID

    /// `new` has the id of the version, and stored bytes under the same content key.
    package init(of lost: ManifestID, by new: Version) {
        self.lost = lost
        self.new = new
    }

    package func apply(
        to value: RegisterValue?,
        ballot: Ballot,
        pages: inout PageSet
    ) throws(RecordError) -> ChangeDecision<Outcome> {
        var record = try ObjectRecord(value)
        let id = self.new.id
        let version =
            record.versions.first { $0.id == id } ?? (self.new.isNull ? nil : pages.version(.id(id), of: record))
        guard let old = version ?? record.revisions.first(where: { $0.version.id == id })?.version,
            case .manifest(self.lost, _, _, let ceiling) = old.content
        else { return .keep(.overtaken) }
        guard record.garbage.count < Limit.garbage else { return .keep(.refused(.garbageFull)) }
        guard ballot > ceiling else { return .retry(above: ceiling) }

        record.garbage.append(Garbage(entry: .version(id), manifest: self.lost, fence: ballot))
        let replaced = self.renewed(old, at: ballot)
        if version != nil, !record.update(replaced) { return .keep(.refused(.tooManyVersions)) }
        for (index, revision) in record.revisions.enumerated() where revision.version.id == id {
            record.revisions[index].version = self.renewed(revision.version, at: ballot)
        }
        return record.decision(Outcome.replaced(replaced), orIfTooLong: .refused(.tooManyVersions)).checked(
            after: value,
            at: ballot
        )
    }

    package func effects(of outcome: Outcome) -> [ObjectEffect] { [] }

    /// The version is the same for the target of a replication, too.
    package func replicationEffect(of outcome: Outcome) -> ReplicationEffect? { nil }

    private func renewed(_ old: Version, at ballot: Ballot) -> Version {
        assert((old.encryption == nil) == (self.new.encryption == nil), "The content key stays.")
        var version = old
        version.content = self.new.content.withCeiling(for: ballot)
        version.encryption = self.new.encryption
        // A rotation may have wrapped the same content key anew.
        if let key = old.encryption?.key { version.encryption?.key = key }
        return version
    }
}
