import Foundation
import Synchronization

/// Samples the memory of the nodes' processes once a second.
final class MemoryWatch: Sendable {
    /// Memory use of one node, in bytes: resident pages, including those of files.
    struct Node: Sendable, Codable, CustomStringConvertible {
        var node: Int
        var most: Int
        /// Maximum of anonymous pages.
        var mostAnonymous: Int
        /// Medians of quarters of the run.
        var secondQuarter: Int
        var thirdQuarter: Int
        var fourthQuarter: Int

        var description: String {
            "n\(self.node): at most \(self.most >> 20) MiB"
                + " (\(self.mostAnonymous >> 20) MiB anonymous); medians of the last three"
                + " quarters \(self.secondQuarter >> 20), \(self.thirdQuarter >> 20),"
                + " \(self.fourthQuarter >> 20) MiB"
        }
    }

    private struct MemorySample {
        let resident: Int
        let anonymous: Int
    }

    private let cluster: ChaosCluster
    private let samples: Mutex<[Int: [MemorySample]]>

    init(_ cluster: ChaosCluster) {
        self.cluster = cluster
        self.samples = Mutex([:])
    }

    /// Samples while `body` runs.
    func watching<Result: Sendable>(_ body: () async throws -> Result) async throws -> Result {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask {
                while !Task.isCancelled {
                    for node in self.cluster.numbers { self.sample(node) }
                    try? await Task.sleep(for: .seconds(1))
                }
            }
            defer { group.cancelAll() }
            return try await body()
        }
    }

    private func sample(_ node: Int) {
        guard let pid = self.cluster.pid(node),
            let text = try? String(contentsOfFile: "/proc/\(pid)/status", encoding: .utf8)
        else { return }
        func bytes(_ name: String) -> Int? {
            text.split(separator: "\n").first { $0.hasPrefix(name + ":") }.flatMap {
                $0.split(whereSeparator: \.isWhitespace).dropFirst().first
            }.flatMap { Int($0) }.map { $0 << 10 }
        }
        guard let resident = bytes("VmRSS"), let anonymous = bytes("RssAnon") else { return }
        self.samples.withLock {
            $0[node, default: []].append(MemorySample(resident: resident, anonymous: anonymous))
        }
    }

    /// Memory use by node.
    var nodes: [Node] {
        self.samples.withLock { $0 }.sorted { $0.key < $1.key }.map { node, samples in
            func median(_ quarter: Int) -> Int {
                let range = (samples.count * quarter / 4)..<(samples.count * (quarter + 1) / 4)
                let sorted = samples[range].map(\.resident).sorted()
                return sorted.isEmpty ? 0 : sorted[sorted.count / 2]
            }
            return Node(
                node: node,
                most: samples.map(\.resident).max() ?? 0,
                mostAnonymous: samples.map(\.anonymous).max() ?? 0,
                secondQuarter: median(1),
                thirdQuarter: median(2),
                fourthQuarter: median(3)
            )
        }
    }

    /// Load average of the machine over the last minute.
    static var load: Double {
        let text = (try? String(contentsOfFile: "/proc/loadavg", encoding: .utf8)) ?? ""
        return text.split(separator: " ").first.flatMap { Double($0) } ?? 0
    }
}
