import Content
import Encryption
import MetadataClient
import Register
import Runtime
import SimulatedRuntime
import StoreModel

/// The operator of the cluster keys: adds a version under load, and deletes the old one as soon as the cluster has
/// retired it.
///
/// The other clients then show that nothing needs it (docs/protocol/encryption.md).
struct KeyOperator: Sendable {
    let cluster: Cluster
    let history: History

    private static func keys(_ numbers: ClosedRange<Int>) -> ClusterKeys {
        let text = numbers.map { "default \($0) " + String(repeating: "\($0)", count: 64) }
        guard let keys = try? ClusterKeys(parsing: text.joined(separator: "\n")) else {
            preconditionFailure("The keys are valid.")
        }
        return keys
    }

    /// Gives the machines their first key, before they start.
    func install() { self.cluster.setKeys(Self.keys(1...1)) }

    /// Adds a version to the one before it.
    func rotate(to number: Int) {
        self.cluster.log.record("version \(number) of the cluster key")
        self.cluster.setKeys(Self.keys((number - 1)...number))
    }

    /// Waits until all nodes know that only this version is active.
    ///
    /// - Returns: false after two minutes.
    func waitFor(version number: Int) async -> Bool {
        let wanted = Self.keys(number...number).versions
        for _ in 0..<1_200 {
            let members = self.cluster.members.filter(\.isMember)
            if members.allSatisfy({ $0.keyring?.lastRecord?.active == wanted }) { return true }
            await self.cluster.simulator.sleep(nanoseconds: 100_000_000)
        }
        self.history.report(Violation(.noProgress, "version \(number) is not the only active key"))
        return false
    }

    /// Waits until a version is retired, checks all records, and deletes it.
    func retire(version number: Int, _ inspection: Inspection, keys: Int) async {
        guard await self.waitFor(version: number + 1) else { return }
        let old = Self.keys(number...number).versions[0].id
        // The row with the highest ballot may still be chosen.
        for (register, rows) in inspection.storedRows().sorted(by: { $0.key < $1.key }) {
            guard case .object = register, let newest = rows.map(\.row).max(by: { $0.accepted < $1.accepted }),
                let record = try? ObjectRecord(newest.value),
                record.holders.contains(where: { $0.encryption?.key.keyID == old })
            else { continue }
            self.history.report(Violation(.keyRetiredEarly, "\(register) has \(inspection.ballots(of: register))"))
        }
        for (_, register, version) in await inspection.liveVersions(keys: keys, isChosen: true)
        where version.encryption?.key.keyID == old {
            self.history.report(Violation(.keyRetiredEarly, "version \(version.id) of \(register)"))
        }
        for (register, upload) in await inspection.openUploads() where upload.key?.keyID == old {
            self.history.report(Violation(.keyRetiredEarly, "\(register)"))
        }
        self.cluster.setKeys(Self.keys((number + 1)...(number + 1)))
    }
}

extension Scenario {
    #if INJECTED_BUGS
    /// Rotates the key of many archived versions.
    mutating func exposeEncryptionBug(_ bug: InjectedBug) -> Bool {
        guard bug == .rotationSkipsPages else { return false }
        self.keepVersions()
        self.encrypts = true
        self.checksCleanup = true
        self.faults.kinds = [.lateness]
        return true
    }
    #endif
}
