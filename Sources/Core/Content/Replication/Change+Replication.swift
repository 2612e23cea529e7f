package import StoreModel

// These are all changes that concern replication. Recoveries, compactions, ACLs and rotations of keys do not.
// Source: docs/protocol/replication.md.

extension PutChange {
    package func replicationEffect(of outcome: Outcome) -> ReplicationEffect? {
        if case .stored(let version) = outcome { .addition(version) } else { nil }
    }
}

extension CompleteUploadChange {
    package func replicationEffect(of outcome: Outcome) -> ReplicationEffect? {
        if case .completed(let version) = outcome { .addition(version) } else { nil }
    }
}

extension PrepareRenameChange {
    package func replicationEffect(of outcome: Outcome) -> ReplicationEffect? {
        .addition(self.incoming.version)
    }
}

extension CommitRenameChange {
    package func replicationEffect(of outcome: Outcome) -> ReplicationEffect? {
        .removal
    }
}

extension DeleteChange {
    package func replicationEffect(of outcome: Outcome) -> ReplicationEffect? {
        // The deletion of a replica is not passed on again (rule REPL-4).
        if case .replica = self.condition { return nil }
        if case .hide(let marker) = self.deletion { return .addition(marker) }
        return outcome == .markerDeleted ? .markerRemoval : .removal
    }
}

extension DeleteVersionsChange {
    package func replicationEffect(of outcome: [DeleteChange.Outcome]) -> ReplicationEffect? {
        outcome.contains(.markerDeleted) ? .markerRemoval : .removal
    }
}

extension EditChange {
    package func replicationEffect(of outcome: Outcome) -> ReplicationEffect? {
        guard case .edited(let version) = outcome else { return nil }
        return switch self.edit {
        case .tags, .legalHold, .retention:
            .edit(version.modified...version.modified, ofReplica: version.replica != nil)
        case .access, .key: nil
        }
    }
}

extension ExpireChange {
    package func replicationEffect(of outcome: Outcome) -> ReplicationEffect? {
        outcome.objects > 0 ? .expiry : .noncurrentExpiry
    }
}

extension ImportChange {
    package func replicationEffect(of outcome: Outcome) -> ReplicationEffect? {
        guard case .done(let newest) = outcome else { return nil }
        return switch self.step {
        case .add: newest.map { .addition($0) }
        case .update: newest.map { .edit(HybridTime(microseconds: 0)...$0.modified) }
        case .removeNewest: .markerRemoval
        }
    }
}
