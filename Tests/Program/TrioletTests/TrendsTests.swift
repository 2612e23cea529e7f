import AdminAPI
import Testing

@testable import Administration
@testable import triolet

struct TrendsTests {
    @Test("The day of a full disk follows from the growth of the last week")
    func forecast() {
        var forecast = DiskForecast()
        #expect(forecast.secondsLeft(freeBytes: 100_000, at: 0) == nil)
        #expect(forecast.secondsLeft(freeBytes: 99_000, at: 60) == nil, "too short a history")
        #expect(forecast.secondsLeft(freeBytes: 90_000, at: 1_000) == 9_000)
        var left: Double?
        for hour in 1...200 {
            left = forecast.secondsLeft(freeBytes: 90_000, at: Double(hour) * 3_600)
        }
        #expect(left == nil, "no growth for a week")
    }

    @Test("Rate and time left count from the first sight of a task, and again when it starts over")
    func progress() {
        var meter = ProgressMeter()
        func sample(_ partitions: Int, at time: Double, waitsFor: String? = nil) -> TaskReport {
            var task = TaskReport(.repair, on: "n1")
            (task.partitionsDone, task.partitions, task.bytesDone) = (partitions, 256, UInt64(partitions) << 20)
            task.waitsFor = waitsFor
            return meter.measure([task], at: time)[0]
        }
        #expect(sample(64, at: 100).secondsLeft == nil)
        #expect(
            StatusText.line(sample(128, at: 132)) == "repair on n1  [##########----------] 50 %  "
                + "128 of 256 partitions, 128.0 MiB, 2.0 MiB/s, 64 s left"
        )
        #expect(sample(128, at: 140, waitsFor: "n3").secondsLeft == nil)
        #expect(sample(1, at: 150).bytesPerSecond == nil)
    }

    @Test("The time left is that of the remaining bytes, also if their estimate changes")
    func changingEstimate() {
        var meter = ProgressMeter()
        func secondsLeft(_ done: UInt64, of bytes: UInt64, at time: Double) -> Double? {
            var task = TaskReport(.repair, on: "n1")
            task.bytesDone = done
            task.bytes = bytes
            return meter.measure([task], at: time)[0].secondsLeft
        }
        #expect(secondsLeft(128, of: 512, at: 0) == nil)
        #expect(secondsLeft(384, of: 1_024, at: 32) == 80)
    }
}
