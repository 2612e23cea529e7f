import Content
import Register
import StoreModel
import TestSupport

/// Injected bugs: each breaks a rule of docs/protocol/content.md.
enum BrokenRule: CaseIterable, Sendable {
    case none
    /// R1: the accept is sent first, the reference is added later.
    case referenceAfterAccept
    /// R2: a higher ballot is proposed under the old reference.
    case ceilingNotRaised
    /// R3: a retry does not search its earlier attempts.
    case retryWithoutDeduplication
    /// R4: the orphan search trusts a plain read.
    case orphanSearchWithoutFence
    /// R5: a release ignores the ceiling.
    case releaseIgnoresCeiling
    /// R6: a deleted manifest is referenced.
    case referenceToDeleted
    /// R6: the manifest is deleted in a later change than the removal of its last reference.
    case emptyThenDead
    /// R7: chunks of an absent manifest are deleted before its creation is prevented.
    case absentMeansDead
}

/// A register without replicas: only ballots and a value.
///
/// RegisterTests cover replicas.
struct UnitRegister {
    private(set) var promised = Ballot.zero
    private(set) var accepted = Ballot.zero
    private(set) var value: RegisterValue?

    mutating func prepare(_ ballot: Ballot) -> Bool {
        guard ballot > self.promised, ballot > self.accepted else { return false }
        self.promised = ballot
        return true
    }

    mutating func accept(_ ballot: Ballot, _ value: RegisterValue) -> Bool {
        guard ballot >= self.promised, ballot > self.accepted else { return false }
        (self.promised, self.accepted, self.value) = (ballot, ballot, value)
        return true
    }
}

/// Model of coordinators, garbage collection and orphan search on two keys, in steps whose order is drawn from a seed.
///
/// The invariants are checked after each step; the final collection must leave exactly the content in use. The
/// decisions are those of the module; only the injected bugs of ``BrokenRule`` and the orphan search belong to the
/// model.
final class ReferenceModel: @unchecked Sendable {
    // Unchecked: all access happens on the one thread of the stepper.
    struct Crashed: Error {}

    let stepper: Stepper
    let broken: BrokenRule
    /// Actors crash sometimes.
    let crashes: Bool
    /// Puts and deletions are those of versioned and suspended buckets.
    let keepsVersions: Bool
    private(set) var violations: [String] = []
    private(set) var objects: [RegisterKey: UnitRegister]
    private(set) var manifests: [ManifestID: UnitRegister] = [:]
    private(set) var chunks: Set<ManifestID> = []
    private var dropped: Set<VersionID> = []
    private var nextNumber: UInt64 = 0
    private var isQuiet = false
    /// Operations that returned success.
    private(set) var successes = 0

    static let keys = [key("s"), key("d")]

    init(seed: UInt64, broken: BrokenRule, crashes: Bool, keepsVersions: Bool = false) {
        self.stepper = Stepper(seed: seed)
        self.broken = broken
        self.crashes = crashes
        self.keepsVersions = keepsVersions
        self.objects = Dictionary(uniqueKeysWithValues: Self.keys.map { ($0, UnitRegister()) })
    }

    func run() -> [String] {
        self.start { try await self.put(Self.keys[0]) }
        self.stepper.run()
        for _ in 0..<7 {
            let source = Self.keys[Int(self.stepper.random.next() % 2)]
            let target = Self.keys[Int(self.stepper.random.next() % 2)]
            switch self.stepper.random.next() % 10 {
            case 0, 1: self.start { try await self.put(target) }
            case 2, 3, 4: self.start { try await self.copy(source, to: target) }
            case 5, 6: self.start { try await self.delete(target) }
            case 7: self.start { try await self.collectGarbage() }
            default: self.start { try await self.findOrphans() }
            }
        }
        self.stepper.run()
        self.cleanUp()
        return self.violations
    }

    private func start(_ work: @escaping @Sendable () async throws -> Void) {
        self.stepper.start { try? await work() }
    }

    /// Lets other actors run; this one may crash here.
    private func step() async throws {
        if self.isQuiet { return }
        for _ in 0..<(self.stepper.random.next() % 3 + 1) { await Task.yield() }
        if self.crashes, self.stepper.random.chance(2) { throw Crashed() }
    }

    private func draw(above other: Ballot) -> Ballot {
        self.nextNumber += 1
        let jump = self.stepper.random.chance(30) ? 2_000_000 : self.stepper.random.next() % 9 + 1
        return Ballot(round: other.round + jump, node: UInt16(self.nextNumber), incarnation: 1, sequence: 1)
    }

    private func newEntry() -> VersionID {
        self.nextNumber += 1
        return entry(self.nextNumber)
    }

    // MARK: - Operations

    private func put(_ target: RegisterKey) async throws {
        let ballot = self.draw(above: self.objects[target]?.promised ?? .zero)
        let manifest = ManifestID(partition: PartitionID(index: 7), creationBallot: self.draw(above: .zero))
        let reference = Reference(owner: .version(target, self.newEntry()), ceiling: ballot.ceiling)
        self.chunks.insert(manifest)
        try await self.step()
        let record = sealed(manifest, reference)
        var register = self.manifests[manifest] ?? UnitRegister()
        guard register.accept(manifest.creationBallot, .after(nil, body: record.encoded)) else { return }
        self.manifests[manifest] = register
        self.check()
        try await self.step()
        try await self.commit(reference, manifest, to: target, from: ballot)
    }

    private func copy(_ source: RegisterKey, to target: RegisterKey) async throws {
        let ballot = self.draw(above: self.objects[target]?.promised ?? .zero)
        guard case .manifest(let manifest, _, _, _)? = self.record(source).current?.content else { return }
        let reference = Reference(owner: .version(target, self.newEntry()), ceiling: ballot.ceiling)
        try await self.step()
        if self.broken != .referenceAfterAccept {
            guard self.addReference(reference, manifest) else { return }
        }
        try await self.step()
        try await self.commit(reference, manifest, to: target, from: ballot)
        if self.broken == .referenceAfterAccept { _ = self.addReference(reference, manifest) }
    }

    private func addReference(_ reference: Reference, _ manifest: ManifestID) -> Bool {
        if self.broken == .referenceToDeleted, var record = self.manifest(manifest), record.state == .deleted {
            record.state = .sealed
            record.references = [reference]
            let value = RegisterValue.after(self.manifests[manifest]?.value, body: record.encoded)
            self.write(value, manifest)
            return true
        }
        let wanted = AddReferenceChange.Want.segments(digest: digest(of: manifest))
        return self.change(manifest, AddReferenceChange(reference, wanted)) == .added
    }

    /// Commits a version with as many attempts as needed, like a coordinator.
    private func commit(
        _ reference: Reference,
        _ manifest: ManifestID,
        to target: RegisterKey,
        from first: Ballot
    ) async throws {
        guard case .version(_, let entry) = reference.owner else { return }
        var version = Version(
            id: entry,
            etag: "",
            size: 1,
            storageClass: .standard,
            modified: HybridTime(microseconds: 1),
            metadata: ObjectMetadata(),
            checksums: [],
            content: .manifest(
                manifest,
                segments: segments(of: manifest),
                digest: digest(of: manifest),
                ceiling: reference.ceiling
            )
        )
        if self.keepsVersions { version.isNull = self.stepper.random.chance(40) }
        let isDone = try await self.propose(
            PutChange(version, condition: .none),
            to: target,
            from: first,
            named: OperationID(entry.low)
        ) { ballot in
            guard ballot > reference.ceiling, self.broken != .ceilingNotRaised else { return true }
            return self.addReference(Reference(owner: reference.owner, ceiling: ballot.ceiling), manifest)
        }
        if isDone { return }
        // It had no effect: the reference is released, with proof.
        try await self.release(reference, manifest)
    }

    /// Proposes a change at increasing ballots.
    ///
    /// - Returns: false if it had no effect.
    private func propose<Change: RegisterChange>(
        _ change: Change,
        to target: RegisterKey,
        from first: Ballot?,
        named operation: OperationID,
        beforeAccept: (Ballot) -> Bool
    ) async throws -> Bool {
        var ballot = first ?? self.draw(above: self.objects[target]?.promised ?? .zero)
        for _ in 0..<8 {
            try await self.step()
            guard self.objects[target]?.prepare(ballot) == true else {
                ballot = self.draw(above: self.objects[target]?.promised ?? .zero)
                continue
            }
            let base = self.objects[target]?.value
            if base?.recentOperations.contains(operation) == true, self.broken != .retryWithoutDeduplication {
                return true
            }
            try await self.step()
            switch try change.apply(to: base, ballot: ballot) {
            case .keep: return true
            case .retry(let above): ballot = self.draw(above: max(above, ballot))
            case .write(let body, let hasGarbage, _, _, _):
                guard beforeAccept(ballot) else { return false }
                try await self.step()
                let value = RegisterValue.after(base, operation, body: body, hasGarbage: hasGarbage)
                let isLost = self.stepper.random.chance(25)
                if self.accept(target, ballot, value), !isLost {
                    self.successes += 1
                    return true
                }
                ballot = self.draw(above: ballot)
            }
        }
        // Too many attempts, outcome unknown: like a crash, without a result.
        throw Crashed()
    }

    private func delete(_ target: RegisterKey) async throws {
        _ = try await self.propose(
            DeleteChange(self.deletion(of: target), condition: .none, now: HybridTime(microseconds: 1)),
            to: target,
            from: nil,
            named: OperationID(self.newEntry().low)
        ) { _ in true }
    }

    private func deletion(of target: RegisterKey) -> Deletion {
        guard self.keepsVersions else { return .null }
        let versions = self.record(target).versions
        if !versions.isEmpty, self.stepper.random.chance(60) {
            let place = Int(self.stepper.random.next() % UInt64(versions.count))
            let version = versions[place]
            return version.isNull ? .null : .version(version.id)
        }
        return .hide(
            Version(
                marker: self.newEntry(),
                isNull: self.stepper.random.chance(40),
                modified: HybridTime(microseconds: 1),
                access: ACL()
            )
        )
    }

    // MARK: - Garbage collection and orphan search

    private func collectGarbage() async throws {
        for target in Self.keys {
            let garbage = self.record(target).garbage
            for item in garbage {
                try await self.step()
                let owner = item.entry.owner(in: target)
                try await self.release(owner, item.manifest, fence: item.fence)
            }
            if garbage.isEmpty { continue }
            _ = try await self.propose(
                RemoveGarbageChange(garbage),
                to: target,
                from: nil,
                named: OperationID(self.newEntry().low)
            ) { _ in true }
        }
        for (manifest, _) in self.manifests where self.manifest(manifest)?.state == .deleted {
            self.chunks.remove(manifest)
        }
        self.check()
    }

    private func release(_ owner: ReferenceOwner, _ manifest: ManifestID, fence: Ballot) async throws {
        let highest = Ballot(round: Ballot.highestRound, node: .max, incarnation: .max, sequence: .max)
        if self.broken == .emptyThenDead, var record = self.manifest(manifest),
            record.release(owner, fence: fence) == .deleted
        {
            try await self.step()
            self.write(.after(self.manifests[manifest]?.value, body: record.encoded, hasGarbage: true), manifest)
            self.chunks.remove(manifest)
            self.check()
            return
        }
        let ignores = self.broken == .releaseIgnoresCeiling
        let outcome = self.change(manifest, ReleaseChange(owner, fence: ignores ? highest : fence))
        try await self.step()
        if outcome == .deleted { self.chunks.remove(manifest) }
        self.check()
    }

    /// Releases a reference after proving that its owner does not name the manifest.
    private func release(_ reference: Reference, _ manifest: ManifestID) async throws {
        guard case .version(let target, let entry) = reference.owner else { return }
        guard !self.record(target).names(manifest, in: entry) else { return }
        if self.broken == .orphanSearchWithoutFence {
            try await self.step()
            try await self.release(reference.owner, manifest, fence: self.draw(above: reference.ceiling))
            return
        }
        let seen = max(reference.ceiling, self.objects[target]?.promised ?? .zero)
        // The search does not know all ballots seen: often its own lies only above the ceiling.
        let fence = self.draw(above: self.stepper.random.chance(50) ? reference.ceiling : seen)
        try await self.step()
        guard self.objects[target]?.prepare(fence) == true else { return }
        let base = self.objects[target]?.value
        try await self.step()
        let recommit = base ?? RegisterValue(changeNumber: 0, recentOperations: [], body: nil, hasGarbage: false)
        guard self.accept(target, fence, recommit) else { return }
        guard try !ObjectRecord(base).names(manifest, in: entry) else { return }
        try await self.step()
        try await self.release(reference.owner, manifest, fence: fence)
    }

    private func findOrphans() async throws {
        for manifest in self.chunks.sorted() {
            try await self.step()
            guard let value = self.manifests[manifest]?.value else {
                if self.broken != .absentMeansDead {
                    guard case .deleted? = self.change(manifest, PreventCreationChange()) else { continue }
                }
                try await self.step()
                self.chunks.remove(manifest)
                self.check()
                continue
            }
            let record = try value.body.map { try ManifestRecord(decoding: $0) }
            for reference in record?.references ?? [] {
                try await self.release(reference, manifest)
            }
        }
    }

    // MARK: - Registers

    private func record(_ target: RegisterKey) -> ObjectRecord {
        (try? ObjectRecord(self.objects[target]?.value))
            ?? ObjectRecord(versions: [], garbage: [], modified: HybridTime(microseconds: 0))
    }

    private func manifest(_ manifest: ManifestID) -> ManifestRecord? {
        self.manifests[manifest]?.value?.body.flatMap { try? ManifestRecord(decoding: $0) }
    }

    private func accept(_ target: RegisterKey, _ ballot: Ballot, _ value: RegisterValue) -> Bool {
        let before = Set(self.record(target).versions.map(\.id))
        guard self.objects[target]?.accept(ballot, value) == true else { return false }
        let after = Set(self.record(target).versions.map(\.id))
        self.dropped.formUnion(before.subtracting(after))
        if !self.dropped.isDisjoint(with: after) {
            self.violations.append("I5: a dropped version has returned")
        }
        self.check()
        return true
    }

    /// Applies a change to a manifest's register, atomically.
    private func change<Change: RegisterChange>(_ manifest: ManifestID, _ change: Change) -> Change.Outcome? {
        let base = self.manifests[manifest]?.value
        let promised = self.manifests[manifest]?.promised ?? .zero
        let ballot = self.draw(above: max(promised, manifest.creationBallot))
        switch try? change.apply(to: base, ballot: ballot) {
        case .keep(let outcome)?: return outcome
        case .write(let body, let hasGarbage, _, _, let outcome)?:
            self.write(.after(base, body: body, hasGarbage: hasGarbage), manifest)
            return outcome
        case .retry?, nil: return nil
        }
    }

    private func write(_ value: RegisterValue, _ manifest: ManifestID) {
        var register = self.manifests[manifest] ?? UnitRegister()
        let ballot = self.draw(above: max(register.promised, manifest.creationBallot))
        _ = register.accept(ballot, value)
        self.manifests[manifest] = register
    }

    // MARK: - Invariants

    /// I1: the manifest of a current version exists, is sealed with its segments, and has its reference.
    private func check() {
        for target in Self.keys {
            for version in self.record(target).versions {
                guard case .manifest(let manifest, _, let digest, _) = version.content else { continue }
                let record = self.manifest(manifest)
                if record?.state != .sealed || record.map({ ManifestRecord.digest(of: $0.segments) }) != digest {
                    self.violations.append("I1: a current version names a manifest that is not sealed")
                } else if record?.references.contains(where: {
                    $0.owner == .version(target, version.id)
                }) != true {
                    self.violations.append("I1s: a current version has no reference")
                } else if !self.chunks.contains(manifest) {
                    self.violations.append("I1: the content of a current version is deleted")
                }
            }
        }
    }

    /// I3: garbage collection, and the orphan search after crashes, leave exactly the content in use.
    private func cleanUp() {
        self.isQuiet = true
        for _ in 0..<12 {
            self.start { try await self.collectGarbage() }
            self.stepper.run()
            if self.crashes { self.start { try await self.findOrphans() } }
            self.stepper.run()
        }
        self.check()
        var needed: Set<ManifestID> = []
        for target in Self.keys {
            if !self.record(target).garbage.isEmpty {
                self.violations.append("I3: garbage is left")
            }
            for version in self.record(target).versions {
                if case .manifest(let manifest, _, _, _) = version.content {
                    needed.insert(manifest)
                }
            }
        }
        if self.chunks != needed {
            self.violations.append("I3: \(self.chunks.count) of \(needed.count) contents are left")
        }
    }
}
