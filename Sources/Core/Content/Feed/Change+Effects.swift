package import StoreModel

// These are all changes that raise events. Imports, recoveries, compactions and rotations of keys raise none. Source:
// docs/protocol/events.md, rule FEED-2.

extension PutChange {
    /// The ``FeedContext`` knows whether the put is that of a copy or of a form.
    package func effects(of outcome: Outcome) -> [ObjectEffect] {
        guard case .stored(let version) = outcome else { return [] }
        return [ObjectEffect(version.isMarker ? .deleteMarker : .put, of: version)]
    }
}

extension CompleteUploadChange {
    package func effects(of outcome: Outcome) -> [ObjectEffect] {
        guard case .completed(let version) = outcome else { return [] }
        return [ObjectEffect(.completion, of: version)]
    }
}

extension PrepareRenameChange {
    /// The offer stands for the arrival of the version, which knows no bucket.
    package func effects(of outcome: Outcome) -> [ObjectEffect] {
        [ObjectEffect(.copy, of: self.incoming.version)]
    }
}

extension CommitRenameChange {
    package func effects(of outcome: Outcome) -> [ObjectEffect] {
        [ObjectEffect(.deletion, version: self.version.name)]
    }
}

extension DeleteChange {
    /// A write with the outcome `absent` deletes a key that only the source of a move may have.
    package func effects(of outcome: Outcome) -> [ObjectEffect] {
        switch self.deletion {
        case .null: [ObjectEffect(.deletion, version: .null)]
        case .version(let id): [ObjectEffect(.deletion, version: .id(id))]
        case .hide(let marker): [ObjectEffect(.deleteMarker, version: marker.name)]
        }
    }
}

extension DeleteVersionsChange {
    package func effects(of outcomes: [DeleteChange.Outcome]) -> [ObjectEffect] {
        zip(self.deletions, outcomes).flatMap { deletion, outcome in
            outcome == .deleted || outcome == .markerDeleted ? deletion.effects(of: outcome) : []
        }
    }
}

extension EditChange {
    package func effects(of outcome: Outcome) -> [ObjectEffect] {
        guard case .edited(let version) = outcome else { return [] }
        return switch self.edit {
        case .tags(let tags): [ObjectEffect(tags.isEmpty ? .tagDeletion : .tagging, of: version)]
        case .access: [ObjectEffect(.acl, of: version)]
        case .legalHold, .retention, .key: []
        }
    }
}

extension ExpireChange {
    package func effects(of outcome: Outcome) -> [ObjectEffect] { outcome.effects }
}
