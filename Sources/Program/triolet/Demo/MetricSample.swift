import CommandSupport
import OutgoingHTTP

/// The sum of the metrics of all nodes that run.
struct MetricSample: Sendable {
    /// By name and labels as exported: `triolet_copy_bytes_total{how="pulled"}`.
    private(set) var values: [String: Double] = [:]

    static func take(from cluster: LocalCluster) async throws -> MetricSample {
        var sample = MetricSample()
        for number in cluster.plan.numbers where cluster.process(number) != nil {
            sample.add(try await HTTPEndpoint.admin(cluster.plan.admin(number)).fetch("/metrics").text)
        }
        return sample
    }

    mutating func add(_ text: String) {
        for line in text.split(separator: "\n") where !line.hasPrefix("#") {
            guard let blank = line.lastIndex(of: " "), let value = Double(line[line.index(after: blank)...]) else {
                continue
            }
            self.values[String(line[..<blank]), default: 0] += value
        }
    }

    /// The sum of all series with the name and the labels.
    func sum(_ name: String, _ labels: [String: String] = [:]) -> Double {
        self.values.reduce(0) { sum, sample in
            guard sample.key == name || sample.key.hasPrefix(name + "{") else { return sum }
            let fits = labels.allSatisfy { sample.key.contains("\($0.key)=\"\($0.value)\"") }
            return fits ? sum + sample.value : sum
        }
    }

    /// The increase since an earlier sample; never negative.
    func more(than earlier: MetricSample, _ name: String, _ labels: [String: String] = [:]) -> UInt64 {
        UInt64(max(0, self.sum(name, labels) - earlier.sum(name, labels)))
    }
}
