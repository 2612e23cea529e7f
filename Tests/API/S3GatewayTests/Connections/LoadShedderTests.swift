import Runtime
import S3Protocol
import TestSupport
import Testing

@testable import EnvironmentSupport
@testable import S3Gateway

/// Load shedding of a node that answers nothing in time.
@Suite(.sockets)
struct LoadShedderTests {
    private static func instant(_ time: Duration) -> MonotonicInstant { .zero.advanced(by: time) }

    /// All responses are late: ten per second, from 0 to 3 s.
    private func overloaded() -> LoadShedder {
        let shedder = LoadShedder()
        for tenth in 0...30 {
            shedder.record(delay: .seconds(3), at: Self.instant(.milliseconds(100 * tenth)))
        }
        return shedder
    }

    @Test("Users are limited when all responses have been late for two seconds")
    func late() {
        let shedder = LoadShedder()
        for tenth in 0...30 {
            let now = Self.instant(.milliseconds(100 * tenth))
            shedder.record(delay: .seconds(3), at: now)
            let share = tenth < 20 ? Int.max : LoadShedder.requestsMax
            #expect(shedder.share(at: now) == share)
        }
    }

    @Test("One prompt response ends the overload")
    func prompt() {
        let shedder = self.overloaded()
        #expect(shedder.share(at: Self.instant(.seconds(3))) < .max)
        shedder.record(delay: .seconds(1), at: Self.instant(.seconds(3)))
        #expect(shedder.share(at: Self.instant(.seconds(3))) == .max)
    }

    @Test("A prompt error ends the overload only if it comes from the store")
    func refusals() {
        for (status, error, isProof) in [
            (400, S3Error.Code.invalidArgument, false), (403, .accessDenied, false), (503, .slowDown, false),
            (404, .noSuchKey, true), (412, .preconditionFailed, true),
        ] {
            let shedder = self.overloaded()
            var fields = RequestRecord.Fields()
            (fields.isShort, fields.status, fields.error) = (true, status, error.rawValue)
            fields.responseBegin = Self.instant(.seconds(3))
            shedder.record(fields, from: Self.instant(.seconds(3)))
            #expect((shedder.share(at: Self.instant(.seconds(3))) == .max) == isProof, "\(error)")
        }
    }

    @Test("The time that a client needs to send its request does not count")
    func slowClient() {
        let (shedder, time) = (LoadShedder(), TestTime(seconds: 0))
        for _ in 0..<10 {
            let (start, record) = (time.now, RequestRecord(time))
            time.advance(milliseconds: 3_000)
            record.recordContentBegin()
            record.update {
                $0.isShort = true
                $0.status = 412
                $0.responseBegin = time.now
            }
            record.update { shedder.record($0, from: start) }
            #expect(shedder.share(at: time.now) == .max)
        }
    }

    @Test("Each user has a share of an overloaded node, regardless of other users")
    func users() {
        let (shedder, most) = (self.overloaded(), LoadShedder.requestsMax)
        let slots = RequestSlots(count: 16 * most)
        for user in ["a", "b"] {
            let taken = (0..<2 * most).count { _ in
                slots.take(for: user, atMost: shedder.share(at: Self.instant(.seconds(3))))
            }
            #expect(taken == most)
        }
    }

    @Test("Late responses expire")
    func old() {
        let shedder = self.overloaded()
        #expect(shedder.share(at: Self.instant(.seconds(8))) < .max)
        #expect(shedder.share(at: Self.instant(.seconds(9))) == .max)
        shedder.record(delay: .seconds(3), at: Self.instant(.seconds(9)))
        #expect(shedder.share(at: Self.instant(.seconds(9))) == .max)
    }

    @Test("A download that began before the overload does not end it")
    func download() {
        let shedder = self.overloaded()
        shedder.record(delay: .zero, at: Self.instant(.seconds(1)))
        #expect(shedder.share(at: Self.instant(.seconds(3))) < .max)
    }

    @Test("A request refused for overload gets its response before it sends the body")
    func beforeBody() async throws {
        try await TestServer.runFull { server in
            let put = try server.head(
                "PUT",
                "/src/a",
                payload: .unsigned,
                length: 5 << 20,
                unsigned: ["Expect": "100-continue"]
            )
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send(put)
                let refused = try await connection.response()
                #expect(refused.status == 503 && refused.code == "SlowDown")
            }
        }
    }
}
