import Register
import StoreModel

extension ChangeDecision {
    /// The decision, after its invariants were asserted.
    func checked(after value: RegisterValue?, at ballot: Ballot) -> Self {
        assert(self.keepsObjectRules(after: value, at: ballot))
        return self
    }

    /// Checks the invariants of each change of an object record: returns true or ends the process, so that release
    /// builds skip it inside an `assert`.
    ///
    /// Stored records and forwarded changes may be damaged, so the invariants compare the record with the one before:
    /// no change makes it worse.
    func keepsObjectRules(after value: RegisterValue?, at ballot: Ballot) -> Bool {
        guard case .write(let body, let hasGarbage, _, _, _) = self, let old = try? ObjectRecord(value) else {
            return true
        }
        guard let body else {
            assert(!hasGarbage, "A tombstone has no garbage.")
            assert(old.names.isEmpty, "A key with unreleased references has no tombstone.")
            return true
        }
        guard let record = try? ObjectRecord(decoding: body) else {
            assertionFailure("The written record can be decoded.")
            return false
        }
        assert(
            hasGarbage == (!record.garbage.isEmpty || record.pending != nil),
            "Garbage collection finds the remaining work by this flag."
        )
        record.checkHistory(after: old)
        // With duplicate ids the dropped entry is ambiguous.
        guard record.areEntriesDistinct, old.areEntriesDistinct else { return true }
        record.checkEntries(after: old)
        record.checkGarbage(after: old, at: ballot)
        return true
    }
}

extension ObjectRecord {
    /// An entry and the manifest that it references.
    fileprivate struct Name: Hashable {
        let entry: Entry
        let manifest: ManifestID
    }

    /// The references of the record, with their ceilings.
    fileprivate var names: [Name: Ballot] {
        var names: [Name: Ballot] = [:]
        for version in self.holders {
            guard case .manifest(let manifest, _, _, let ceiling) = version.content else { continue }
            names[Name(entry: .version(version.id), manifest: manifest)] = ceiling
        }
        return names
    }

    /// Whether the ids of all entries are distinct.
    fileprivate var areEntriesDistinct: Bool {
        Set(self.holders.map(\.id)).count == self.holders.count
    }

    /// Checks fields that only grow, and the pending rename.
    fileprivate func checkHistory(after old: ObjectRecord) {
        assert(self.modified >= old.modified, "The time of a key never decreases.")
        assert(self.fence == old.fence || self.fence == old.fence &+ 1, "The fence of a rename never decreases.")
        assert(
            self.pending == nil || old.pending == nil || self.pending == old.pending,
            "A rename finishes before another begins."
        )
    }

    /// Checks that existing versions are unchanged.
    fileprivate func checkEntries(after old: ObjectRecord) {
        // Another node may forward a version again that exists already: then its time is new.
        let isNew = !old.versions.contains {
            $0.id == self.newest?.id && $0.modified == self.newest?.modified
        }
        var older = old.versions[...]
        for version in self.versions.dropFirst(isNew ? 1 : 0) {
            let mayHaveReturned = old.archive.map { version.sequence <= $0.highestArchived } ?? false
            if mayHaveReturned { continue }
            let place = older.firstIndex { $0.id == version.id }
            assert(place != nil, "At most one version is new, as the first; the others keep their order.")
            // A `ReplaceContentChange` lists the old stored bytes as garbage.
            let isRenewed = self.garbage.last.map {
                $0.entry == .version(version.id) && !old.garbage.contains($0)
            }
            assert(
                place.map {
                    isRenewed == true
                        ? older[$0].comparable == version.comparable : older[$0].isSameContent(as: version)
                } ?? true,
                "Only tags, grants, lock and key of a version can change."
            )
            older = older[((place ?? older.startIndex) + 1)...]
        }
    }

    /// Checks that the garbage list gets exactly the references that the record no longer names.
    fileprivate func checkGarbage(after old: ObjectRecord, at ballot: Ballot) {
        let garbage = Set(self.garbage)
        let dropped = garbage.subtracting(old.garbage)
        assert(dropped.allSatisfy { $0.fence == ballot }, "The fence is the ballot of the change.")
        assert(
            self.garbage.suffix(dropped.count).allSatisfy { dropped.contains($0) },
            "Garbage is in the order of its drops."
        )
        let before = old.names
        let after = self.names
        for (name, ceiling) in before where after[name] == nil {
            assert(ballot > ceiling, "The fence lies above the ceiling, so that the reference can be released.")
            assert(
                garbage.contains(Garbage(entry: name.entry, manifest: name.manifest, fence: ballot)),
                "A dropped reference is in the garbage list."
            )
        }
        for entry in dropped {
            let name = Name(entry: entry.entry, manifest: entry.manifest)
            assert(
                before[name] != nil || old.archive != nil || entry.entry.upload != nil,
                "Only existing entries are dropped."
            )
            // Another node may forward a version again that exists already.
            assert(
                after[name] == nil || entry.entry == self.newest.map { .version($0.id) },
                "A reference in use is not released."
            )
        }
    }
}

extension Version {
    /// Whether both are the same version, apart from tags, grants, lock and wrapped key.
    fileprivate func isSameContent(as other: Version) -> Bool {
        var version = self
        version.tags = other.tags
        version.access = other.access
        version.lock = other.lock
        if let key = other.encryption?.key { version.encryption?.key = key }
        return version == other
    }
}
