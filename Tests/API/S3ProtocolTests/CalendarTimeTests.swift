import S3Protocol
import TestSupport
import Testing

struct CalendarTimeTests {
    @Test("Known times have their documented formats")
    func known() {
        let time = CalendarTime(seconds: 784_111_777)
        #expect(time.httpDate == "Sun, 06 Nov 1994 08:49:37 GMT")
        #expect(time.iso8601 == "1994-11-06T08:49:37.000Z")
        #expect(time.basic == "19941106T084937Z")
        #expect(CalendarTime(seconds: 951_782_400).httpDate == "Tue, 29 Feb 2000 00:00:00 GMT")
        #expect(CalendarTime(seconds: -1).iso8601 == "1969-12-31T23:59:59.000Z")
    }

    @Test(
        "The three formats of an HTTP date are equivalent, also with the zones that clients send",
        arguments: [
            "Sun, 06 Nov 1994 08:49:37 GMT", "Sunday, 06-Nov-94 08:49:37 GMT", "Sun Nov  6 08:49:37 1994",
            "Sun, 6 Nov 1994 08:49:37 UTC", "Sun, 06 Nov 1994 08:49:37 +0000", "Sun, 06 Nov 1994 03:19:37 -0530",
        ]
    )
    func forms(text: String) {
        #expect(CalendarTime(httpDate: text)?.seconds == 784_111_777)
    }

    @Test(
        "The forms of ISO 8601 are equivalent",
        arguments: [
            "1994-11-06T08:49:00Z", "1994-11-06T08:49:00.999999Z", "1994-11-06T08:49Z", "1994-11-06T10:49:00+02:00",
            "1994-11-06T10:49:00.5+0200", "1994-11-05T23:49-09",
        ]
    )
    func timestamps(text: String) { #expect(CalendarTime(timestamp: text)?.seconds == 784_111_740) }

    @Test(
        "A timestamp needs a time and a zone, within the years 1 to 9999",
        arguments: [
            "1994-11-06", "1994-11-06T08:49:00", "1994-11-06 08:49:00Z", "1994-11-06T08Z", "1994-11-06T08:49.5Z",
            "1994-11-06T08:49:00+24:00", "1994-11-06T08:49:00+2", "1994-11-06T08:49:00+02:", "1994-11-06T08:49:00ZZ",
            "9999-12-31T23:00:00-02:00",
        ]
    )
    func noTimestamps(text: String) { #expect(CalendarTime(timestamp: text) == nil) }

    @Test("Any time survives formatting and parsing", arguments: UInt64(0)..<128)
    func roundTrip(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        let time = CalendarTime(seconds: Int64.random(in: -62_135_596_800...253_402_300_799, using: &random))
        #expect(CalendarTime(httpDate: time.httpDate) == time)
        #expect(CalendarTime(basic: time.basic) == time)
    }

    @Test(
        "An invalid date is nil",
        arguments: [
            "", "Sun, 31 Feb 1994 08:49:37 GMT", "Sun, 06 Nov 1994 24:49:37 GMT", "Sun, 06 Nov 1994 08 GMT",
            "Sun, 06 Nov 1994 08:49:37 CET", "1994-11-06T08:49:37Z", "Sun, 06 Nov 99999999999999999999 08:49:37 GMT",
        ]
    )
    func malformed(text: String) {
        #expect(CalendarTime(httpDate: text) == nil)
        #expect(CalendarTime(basic: text) == nil)
    }
}
