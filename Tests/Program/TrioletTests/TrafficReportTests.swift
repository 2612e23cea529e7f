import Testing

@testable import Administration

struct TrafficReportTests {
    private func counts(at time: Int, bucket: Int, requests: Int64) -> TrafficHistory.Counts {
        var counts = TrafficHistory.Counts(time: time, bytesOut: 1_000)
        counts.durations[bucket] = requests
        return counts
    }

    @Test("The intervals of all nodes are summed, without the one that has just ended")
    func sums() throws {
        let intervals = [
            self.counts(at: 995, bucket: 1, requests: 90),
            self.counts(at: 1_000, bucket: 1, requests: 5),
            self.counts(at: 995, bucket: 10, requests: 10),
            self.counts(at: 990, bucket: 0, requests: 0),
        ]
        let samples = TrafficReport(intervals, now: 1_000).samples
        try #require(samples.map(\.time) == [990, 995])
        #expect(samples[0].median == nil)
        #expect(samples[1].requests == 20 && samples[1].bytesOut == 400)
        #expect((0.0005...0.001).contains(try #require(samples[1].median)))
        #expect((0.5...1).contains(try #require(samples[1].percentile)))
    }
}
