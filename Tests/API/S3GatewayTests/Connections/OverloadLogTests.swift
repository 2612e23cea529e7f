import Logging
import Testing

@testable import S3Gateway

struct OverloadLogTests {
    private let lines = LogLines()
    private let log: OverloadLog

    init() {
        self.log = OverloadLog(requestsMax: 10, logger: Logger(label: "test") { [lines] _ in lines })
    }

    @Test("A reached request limit is logged once, and again only after half of it was free")
    func requestLimit() {
        for (inFlight, count) in [(10, 0), (11, 1), (12, 1), (6, 1), (11, 1), (5, 2), (10, 2), (11, 3)] {
            self.log.update(inFlight: inFlight)
            #expect(self.lines.all.count == count)
        }
    }

    @Test("Load shedding is logged when it begins and when it ends")
    func loadShedding() {
        for (isSlow, count) in [(false, 0), (true, 1), (true, 1), (false, 2), (false, 2)] {
            self.log.update(isSlow: isSlow)
            #expect(self.lines.all.count == count)
        }
    }
}
