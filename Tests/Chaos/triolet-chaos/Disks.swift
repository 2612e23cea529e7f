import Foundation
import Synchronization

/// Separate file systems of nodes, and their faults; needs root.
final class Disks: Sendable {
    private let scenario: ChaosScenario
    private let mounted = Mutex<[String]>([])
    private let frozen = Mutex<Set<String>>([])
    private let groups = Mutex<[Int: String]>([:])

    init(_ scenario: ChaosScenario) { self.scenario = scenario }

    /// Library that skews the wall clock of a process; `cluster/chaos` compiles clock/clock.c.
    static let clock = URL(fileURLWithPath: ".build/chaos-clock.so").standardizedFileURL.path

    /// Why the scenario cannot run on this machine; nil if it can.
    static func obstacle(to scenario: ChaosScenario) -> String? {
        if scenario.disks.count + scenario.dataDisks.count > 0, geteuid() != 0 {
            return "file systems need root"
        }
        for event in scenario.events {
            switch event.action {
            case .skew:
                if !FileManager.default.fileExists(atPath: Self.clock) {
                    return "\(Self.clock) is missing: cluster/chaos compiles it"
                }
            case .slowDisk:
                if geteuid() != 0 || !FileManager.default.fileExists(atPath: Self.groupsPath) {
                    return "\(Self.groupsPath) is missing"
                }
            default: break
            }
        }
        return nil
    }

    // MARK: Mounts

    /// Mounts the file systems at the nodes' data directories and data disks.
    func mount(_ cluster: ChaosCluster) throws {
        Children.atEnd { self.unmount() }
        for (node, kind) in self.scenario.disks.sorted(by: { $0.key < $1.key }) {
            let data = cluster.data(node)
            switch kind {
            case .small(let bytes):
                try Command.run("mount", "-t", "tmpfs", "-o", "size=\(bytes)", "tmpfs", data)
            case .image(let bytes): try Self.mountImage(at: data, bytes: bytes)
            }
            self.mounted.withLock { $0.append(data) }
        }
        for node in cluster.numbers {
            for (disk, bytes) in zip(cluster.dataDisks(node), self.scenario.dataDisks) {
                try FileManager.default.createDirectory(atPath: disk, withIntermediateDirectories: true)
                try Self.mountImage(at: disk, bytes: bytes)
                self.mounted.withLock { $0.append(disk) }
            }
        }
    }

    private static func mountImage(at path: String, bytes: Int) throws {
        try Command.run("truncate", "-s", "\(bytes)", path + ".image")
        try Command.run("mkfs.ext4", "-q", "-F", path + ".image")
        try Command.run("mount", "-o", "loop", path + ".image", path)
    }

    func unmount() {
        self.thawAll()
        let paths = self.mounted.withLock { mounted in
            defer { mounted = [] }
            return mounted
        }
        for path in paths { _ = try? Command.run("umount", "-l", path) }
    }

    /// Power failure: keeps what the block device has, loses what only the page cache has.
    ///
    /// Copies the images while the processes are stopped. So a copy has only what was synced or written back by the
    /// kernel.
    func cutPower(_ nodes: [Int], of cluster: ChaosCluster) async throws {
        let paths = nodes.flatMap { [cluster.data($0)] + cluster.dataDisks($0) }
        for node in nodes { cluster.send(SIGSTOP, to: node) }
        for path in paths {
            try Command.run("cp", "--sparse=always", path + ".image", path + ".cut")
        }
        for node in nodes { cluster.send(SIGKILL, to: node) }
        for path in paths { self.thaw(path) }
        for node in nodes { try await cluster.waitForEnd(node) }
        for path in paths {
            try Command.run("umount", path)
            try Command.run("mv", path + ".cut", path + ".image")
            try Command.run("mount", "-o", "loop", path + ".image", path)
        }
    }

    /// Writes the page cache back to the block device, as the kernel does periodically.
    func writeBack(_ nodes: [Int], of cluster: ChaosCluster) throws {
        for node in nodes { try Command.run("sync", "--file-system", cluster.data(node)) }
    }

    // MARK: Hanging disks

    /// Makes writes to a file system wait without an error; not even SIGKILL ends a writer.
    func freeze(_ path: String) throws {
        try Command.run("fsfreeze", "--freeze", path)
        self.frozen.withLock { _ = $0.insert(path) }
    }

    func thaw(_ path: String) {
        guard self.frozen.withLock({ $0.remove(path) }) != nil else { return }
        _ = try? Command.run("fsfreeze", "--unfreeze", path)
    }

    func thawAll() { for path in self.frozen.withLock({ $0 }) { self.thaw(path) } }

    // MARK: Throttling

    private static let groupsPath = "/sys/fs/cgroup/blkio"

    func throttle(_ node: Int, _ pid: Int32?, _ bytesPerSecond: Int) throws {
        guard let pid else { return }
        let group = Self.groupsPath + "/triolet-chaos-\(pid)"
        try FileManager.default.createDirectory(atPath: group, withIntermediateDirectories: true)
        self.groups.withLock { $0[node] = group }
        for device in Self.devices() {
            try? "\(device) \(bytesPerSecond)".write(
                toFile: group + "/blkio.throttle.write_bps_device",
                atomically: false,
                encoding: .utf8
            )
        }
        try "\(pid)".write(toFile: group + "/cgroup.procs", atomically: false, encoding: .utf8)
    }

    func endThrottling(_ node: Int) {
        guard let group = self.groups.withLock({ $0.removeValue(forKey: node) }) else { return }
        let processes = (try? String(contentsOfFile: group + "/cgroup.procs", encoding: .utf8)) ?? ""
        for pid in processes.split(separator: "\n") {
            try? String(pid).write(toFile: Self.groupsPath + "/cgroup.procs", atomically: false, encoding: .utf8)
        }
        _ = unsafe rmdir(group)
    }

    /// Device numbers of whole disks, such as "8:0".
    private static func devices() -> [String] {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: "/sys/block")) ?? []
        return names.sorted().filter { !$0.hasPrefix("loop") && !$0.hasPrefix("ram") }.compactMap {
            let text = try? String(contentsOfFile: "/sys/block/\($0)/dev", encoding: .utf8)
            return text?.trimmingCharacters(in: .whitespacesAndNewlines)
        }
    }
}
