package import AdminAPI
import AdminCore
import ChunkStore
import CommandSupport
import Coordinator
import Membership
import MetadataClient
import Node
import NodeSettings
import ObjectStore
import Placement
import Runtime
import StorageNode
import StoreModel

/// The disks of the local node, and the codes of the cluster.
extension NodeAdmin {
    /// The disk of the data directory, then the further ones.
    func disks() -> [DiskReport] {
        self.node.disks.store.status.map { disk in
            var report = DiskReport(
                node: self.node.settings.name,
                number: disk.number.map(Int.init),
                path: disk.path,
                state: .active
            )
            switch disk.state {
            case .inService: break
            case .draining: report.state = .draining
            case .outOfService(let reason):
                report.state = .failed
                report.reason = reason
            case .unused(let reason):
                report.state = .unused
                report.reason = reason
            }
            report.sizeBytes = disk.sizeBytes
            report.freeBytes = disk.freeBytes
            if disk.number == 0, let space = self.diskSpace() {
                (report.sizeBytes, report.freeBytes) = space
            }
            report.chunks = disk.chunks
            report.chunkBytes = disk.chunkBytes
            report.sharesFileSystemWith = disk.sharesFileSystemWith
            report.speed =
                switch disk.speed {
                case .normal: .normal
                case .slow: .slow
                case .stalled: .stalled
                }
            report.latencySeconds = disk.meanLatency / .seconds(1)
            report.longestLatencySeconds = disk.longestLatency / .seconds(1)
            report.unscannedBytes = disk.unscannedBytes
            return report
        }
    }

    /// - Throws: `conflict` with the reason if the node refuses the change.
    func changeDisk(_ action: DiskRequest.Action, at path: String) async throws(AdminError) {
        let path = NodeConfiguration.diskPath(path)
        do throws(DiskRefusal) {
            switch action {
            case .add: try await self.node.disks.add(path)
            case .drain: try await self.node.disks.store.drain(path)
            case .forget: try await self.node.disks.forget(path)
            }
        } catch { throw AdminError(.conflict, error.text) }
    }

    func codes() throws(AdminError) -> CodeReport {
        guard let layout = self.node.layouts.layout else {
            throw AdminError(.unavailable, "the cluster has not formed yet")
        }
        return CodeReport(layout)
    }

    /// Enables a code; returns once it is in the layout.
    func enable(_ request: CodeRequest) async throws(AdminError) -> CodeReport {
        let code = ErasureCode.standard
        guard request.code == "\(code)" else {
            throw AdminError(.invalid, "invalid code \"\(request.code)\" (valid: \(code))")
        }
        let layout = try self.stableLayout()
        let change = MembershipChange.enable(code, isDefault: request.isDefault ?? (layout.record.defaultCode == code))
        try Self.checkCodes(after: change, in: layout.record)
        guard try await self.begin(change) else {
            throw AdminError(.unavailable, "the layout change is still in progress: see triolet status")
        }
        return try self.codes()
    }

    /// Refuses a change that leaves too few nodes for a code (rule E19).
    static func checkCodes(after change: MembershipChange, in layout: LayoutRecord) throws(AdminError) {
        var codes = layout.codes.map(\.code)
        if case .enable(let code, _) = change { codes.append(code) }
        let count = change.members(after: layout).count
        guard let code = codes.first(where: { count < $0.nodesMin }) else { return }
        throw AdminError(
            .conflict,
            "the code \(code) needs at least \(code.nodesMin) nodes, and this leaves \(count):" + " add a node first"
        )
    }

    /// The job that enables the code of the setting `code` as the default, unless it is enabled.
    struct CodeWorker: Worker {
        let name = "enable-code"
        let admin: NodeAdmin
        let code: ErasureCode

        func step() async throws -> NextStep {
            guard let layout = self.admin.coordinator.layout else {
                return .after(.milliseconds(200))
            }
            guard layout.sets(of: self.code) == nil else { return .never }
            _ = try await self.admin.enable(CodeRequest(code: "\(self.code)", isDefault: true))
            return .never
        }
    }
}

extension NodeAccess {
    /// Sets the code of a bucket's new content; `text` is as in ``CodeRequest/code``.
    func setCode(_ text: String, of bucket: String) async throws -> BucketReport {
        let codes = [BucketCode.replicas] + (self.store.layout?.codes ?? []).map { .coded($0.code) }
        let code = codes.first { "\($0)" == text }
        guard code != nil || text == "default" else {
            guard text != "\(ErasureCode.standard)" else {
                throw AdminError(.conflict, "the code \(text) is not enabled: run triolet code enable \(text)")
            }
            throw AdminError(.invalid, "invalid code \"\(text)\" (valid: \(ErasureCode.standard), replicas, default)")
        }
        try await self.store.set(.document(.code, code?.encoded), of: try Self.bucketName(bucket, kind: .unknown))
        return try await self.bucket(bucket)
    }
}

extension DiskReport {
    /// What is unusual about a disk in service, as `triolet disk` and `triolet status` say it.
    package var notes: [String] { [self.speedNote, self.scanNote].compactMap(\.self) }

    var speedNote: String? {
        let milliseconds = Int(min(self.longestLatencySeconds, 1e9) * 1_000)
        return switch self.speed {
        case .normal: nil
        case .slow: "is slow: operations take up to \(milliseconds) ms"
        case .stalled: "does not answer"
        }
    }

    var scanNote: String? {
        self.unscannedBytes.map { "is being scanned: \(ByteSize.text(bytes: $0)) left" }
    }
}

extension StoreStatus {
    /// Adds the data disks, whose space then replaces that of the data directory.
    ///
    /// The disk of a node without further ones is added only if it is slow or being scanned.
    mutating func add(_ disks: [DiskReport], reserveBytes: UInt64) {
        guard disks.count > 1 || disks.contains(where: { !$0.notes.isEmpty }) else { return }
        self.disks = disks
        let further = disks.dropFirst().filter {
            $0.state != .unused && $0.sharesFileSystemWith == nil
        }
        guard !further.isEmpty else { return }
        self.diskBytes = further.reduce(0) { $0 + $1.sizeBytes }
        // A node whose metadata has no room is full, whatever its other disks have.
        guard self.freeBytes > 0 else { return }
        let active = disks.filter { $0.state == .active }.map { $0.sharesFileSystemWith ?? $0.path }
        self.freeBytes = further.filter { active.contains($0.path) }.reduce(0) {
            $0 + $1.freeBytes - min($1.freeBytes, reserveBytes)
        }
    }
}

extension NodeStartup {
    /// Describes each directory in the `node.disks` of a responding member that is not in service.
    package func unusedDisks() async -> [String] {
        let caller = self.node.coordinator.metadata.caller
        var texts: [String] = []
        for node in self.node.coordinator.layout?.nodes ?? [] where node.capacityBytes > 0 {
            let disks: [DiskReport]? = try? await NodeRelay.send(.disks(change: nil), to: node, by: caller)
            for disk in disks ?? [] {
                guard let reason = disk.reason else { continue }
                texts.append("\(disk.path) of \(node.name): \(reason)")
            }
        }
        return texts
    }
}
