import Foundation
import Platform
import StoreModel

/// The sizes of caches and buffers, and the number of requests, that fit in a limit of memory.
///
/// Overload then gives 503, and not a kill by the kernel. No value exceeds its default. Source:
/// docs/operate/configure.md, "Memory".
package struct MemoryBudget: Hashable, Sendable {
    /// The smallest limit for which the budget holds.
    package static let limitMin: UInt64 = 192 << 20
    /// The program, its threads and its small caches.
    private static let baseBytes = 64 << 20
    private static let requestBytes = 4 << 20

    package let limitBytes: Int

    package init(limitBytes: UInt64) { self.limitBytes = Int(min(limitBytes, 1 << 50)) }

    package var rowCacheBytes: Int { self.share(32, in: 4...32) }
    /// One memtable; two of them may exist.
    package var memtableBytes: Int { self.share(32, in: 4...32) }
    package var uploadBytes: Int { self.share(8, in: 16...64) }
    /// Parity buffers, and as much for degraded reads.
    ///
    /// Only requests in progress hold them, so they count as the memory of those.
    package var parityBytes: Int { self.share(16, in: 16...128) }
    /// The read-ahead for distant replicas, beyond what each request is counted with.
    package var readAheadBytes: Int { self.share(32, in: 4...32) }
    /// Chunks that wait on a relay for their pulls; its own pulls take twice as much.
    package var relayBytes: Int { self.share(64, in: 4...16) }
    /// The chunks that repair pulls and reconstructs, for all disks together.
    package var repairBytes: Int { self.share(32, in: 8...1_040) }
    /// Long requests of other nodes, and as much for their replies.
    package var peerBytes: Int { self.share(16, in: 16...64) }
    /// The pages of web sites; like the parity buffers, they count as the memory of requests.
    package var pageCacheBytes: Int { self.share(32, in: 4...64) }

    /// S3 requests in progress, which get the rest.
    package var requests: Int {
        let buffers =
            self.rowCacheBytes + 2 * self.memtableBytes + self.uploadBytes + 2 * self.peerBytes + self.readAheadBytes
            + (1 + Limit.relayPullBuffers) * self.relayBytes
        return max(8, (self.limitBytes - Self.baseBytes - buffers) / Self.requestBytes)
    }

    /// S3 connections, each of which may have read 256 KiB of a refused request.
    package var connections: Int { max(64, self.limitBytes >> 20) }

    private func share(_ divisor: Int, in mebibytes: ClosedRange<Int>) -> Int {
        min(max(self.limitBytes / divisor, mebibytes.lowerBound << 20), mebibytes.upperBound << 20)
    }

    /// The lowest memory limit of this process's control group and of those above it; nil for none.
    ///
    /// Within a container the group's own folder is mounted as the root, so that counts, too. Source: Linux, "Control
    /// Group v2", `memory.max`; "Memory Resource Controller" for version 1.
    package static func limitOfControlGroup(root: String = "") -> UInt64? {
        func text(_ path: String) -> String { (try? TextFile.read(root + path)) ?? "" }
        var files: [String] = []
        for line in text("/proc/self/cgroup").split(separator: "\n") {
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            let isUnified = line.hasPrefix("0::")
            guard fields.count == 3, isUnified || fields[1].split(separator: ",").contains("memory") else { continue }
            let folders = fields[2].split(separator: "/")
            files += (0...folders.count).map { depth in
                let path = folders.prefix(depth).map { $0 + "/" }.joined()
                return isUnified ? "\(path)memory.max" : "memory/\(path)memory.limit_in_bytes"
            }
        }
        // Version 1 writes no limit as a number near 2^63.
        return files.compactMap { UInt64(text("/sys/fs/cgroup/" + $0).trimmed()) }.filter {
            $0 < 1 << 60
        }.min()
    }
}
