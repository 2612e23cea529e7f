import StoreModel

extension ManifestRecord {
    /// Checks the invariants of each change of a manifest: returns true or ends the process, so that release builds
    /// skip it inside an `assert`.
    ///
    /// Stored records may be damaged, so the invariants compare the record with the one before. Source:
    /// docs/protocol/content.md, "Manifests".
    func follows(_ old: ManifestRecord?) -> Bool {
        guard let old else { return true }
        self.checkInvariants()
        assert((try? ManifestRecord(decoding: self.encoded)) == self, "The written record can be decoded.")
        assert(self.state.rawValue >= old.state.rawValue, "A manifest never returns to an earlier state.")
        assert(self.storageClass == old.storageClass, "A manifest keeps its storage class.")
        let wasOpen = old.state == .open
        assert(wasOpen || self.list == old.list, "Segments never change once sealed.")
        assert(wasOpen || self.parts == old.parts, "Parts never change once sealed.")
        assert(wasOpen || self.borrows == old.borrows, "Borrowed manifests never change once sealed.")
        assert(abs(self.references.count - old.references.count) <= 1, "One reference is added or removed at a time.")
        assert(
            old.state != .deleted || self == old,
            "A deleted manifest stays unchanged, so that its chunks can be found."
        )
        let places = Dictionary(old.references.map { ($0.owner, $0) }, uniquingKeysWith: { first, _ in first })
        guard places.count == old.references.count else { return true }
        for reference in self.references {
            guard let before = places[reference.owner] else { continue }
            assert(reference.ceiling >= before.ceiling, "A ceiling is never lowered.")
            assert(reference.confirmed || !before.confirmed, "A confirmed reference stays confirmed.")
        }
        return true
    }
}
