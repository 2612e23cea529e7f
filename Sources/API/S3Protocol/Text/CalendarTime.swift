import StoreModel

/// Time in UTC with a resolution of one second, in the formats of S3 and HTTP.
///
/// Years 1 to 9999 of the Gregorian calendar; no leap seconds.
package struct CalendarTime: Hashable, Comparable, Sendable {
    /// Since 1970-01-01 00:00:00 UTC; may be negative.
    package let seconds: Int64

    package init(seconds: Int64) { self.seconds = seconds }

    package static func < (left: Self, right: Self) -> Bool { left.seconds < right.seconds }

    /// - Returns: nil for an invalid date or time.
    init?(year: Int, month: Int, day: Int, hour: Int, minute: Int, second: Int) {
        guard (1...9_999).contains(year), (1...12).contains(month), (1...Self.days(in: month, of: year)).contains(day),
            (0...23).contains(hour), (0...59).contains(minute), (0...60).contains(second)
        else { return nil }
        let days = Self.daysSince1970(year, month, day)
        self.seconds = Int64(days) * 86_400 + Int64(hour * 3_600 + minute * 60 + min(second, 59))
    }

    struct Fields {
        var year, month, day, hour, minute, second: Int
        /// 0 is Sunday.
        var weekday: Int
    }

    /// Calendar fields.
    ///
    /// Source: Howard Hinnant, "chrono-Compatible Low-Level Date Algorithms", civil_from_days.
    var fields: Fields {
        let days = Int(self.seconds >= 0 ? self.seconds / 86_400 : (self.seconds - 86_399) / 86_400)
        let rest = Int(self.seconds - Int64(days) * 86_400)
        let shifted = days + 719_468
        let era = (shifted >= 0 ? shifted : shifted - 146_096) / 146_097
        let dayOfEra = shifted - era * 146_097
        let yearOfEra = (dayOfEra - dayOfEra / 1_460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
        let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let shiftedMonth = (5 * dayOfYear + 2) / 153
        let month = shiftedMonth < 10 ? shiftedMonth + 3 : shiftedMonth - 9
        return Fields(
            year: yearOfEra + era * 400 + (month <= 2 ? 1 : 0),
            month: month,
            day: dayOfYear - (153 * shiftedMonth + 2) / 5 + 1,
            hour: rest / 3_600,
            minute: rest / 60 % 60,
            second: rest % 60,
            weekday: ((days % 7) + 11) % 7
        )
    }

    private static func daysSince1970(_ year: Int, _ month: Int, _ day: Int) -> Int {
        let year = month <= 2 ? year - 1 : year
        let era = year / 400
        let yearOfEra = year - era * 400
        let dayOfYear = (153 * (month > 2 ? month - 3 : month + 9) + 2) / 5 + day - 1
        let dayOfEra = yearOfEra * 365 + yearOfEra / 4 - yearOfEra / 100 + dayOfYear
        return era * 146_097 + dayOfEra - 719_468
    }

    private static func days(in month: Int, of year: Int) -> Int {
        switch month {
        case 2: year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 29 : 28
        case 4, 6, 9, 11: 30
        default: 31
        }
    }
}

// MARK: Writing

extension CalendarTime {
    static let months = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]
    private static let weekdays: [StaticString] = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"]

    /// The format of headers: Fri, 24 May 2013 00:00:00 GMT.
    ///
    /// Source: RFC 9110, section 5.6.7, IMF-fixdate.
    package var httpDate: String {
        Self.text { bytes in
            let fields = self.fields
            bytes.append(literal: Self.weekdays[fields.weekday])
            bytes.append(literal: ", ")
            Self.add(fields.day, to: &bytes)
            bytes.append(UInt8(ascii: " "))
            bytes.append(text: Self.months[fields.month - 1])
            bytes.append(UInt8(ascii: " "))
            Self.add(year: fields.year, to: &bytes)
            bytes.append(UInt8(ascii: " "))
            Self.add(timeOf: fields, to: &bytes)
            bytes.append(literal: " GMT")
        }
    }

    /// The format of XML responses, in whole seconds, so that it equals the `Last-Modified` header.
    ///
    /// An example: `2013-05-24T00:00:00.000Z`.
    package var iso8601: String { Self.text { self.writeISO8601(into: &$0) } }

    /// Appends a time in milliseconds since 1970, in the format of ``iso8601``.
    package static func writeISO8601(sinceEpoch milliseconds: Int64, into bytes: inout [UInt8]) {
        let (seconds, rest) = milliseconds.quotientAndRemainder(dividingBy: 1_000)
        CalendarTime(seconds: seconds).writeISO8601(milliseconds: max(0, Int(rest)), into: &bytes)
    }

    /// Appends ``iso8601`` as bytes.
    package func writeISO8601(milliseconds: Int = 0, into bytes: inout [UInt8]) {
        let fields = self.fields
        Self.add(year: fields.year, to: &bytes)
        bytes.append(UInt8(ascii: "-"))
        Self.add(fields.month, to: &bytes)
        bytes.append(UInt8(ascii: "-"))
        Self.add(fields.day, to: &bytes)
        bytes.append(UInt8(ascii: "T"))
        Self.add(timeOf: fields, to: &bytes)
        bytes.append(UInt8(ascii: "."))
        bytes.append(0x30 + UInt8(milliseconds / 100))
        Self.add(milliseconds % 100, to: &bytes)
        bytes.append(UInt8(ascii: "Z"))
    }

    /// The format of signatures: 20130524T000000Z.
    package var basic: String {
        Self.text { bytes in
            let fields = self.fields
            Self.add(year: fields.year, to: &bytes)
            Self.add(fields.month, to: &bytes)
            Self.add(fields.day, to: &bytes)
            bytes.append(UInt8(ascii: "T"))
            Self.add(fields.hour, to: &bytes)
            Self.add(fields.minute, to: &bytes)
            Self.add(fields.second, to: &bytes)
            bytes.append(UInt8(ascii: "Z"))
        }
    }

    private static func text(_ write: (inout [UInt8]) -> Void) -> String {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(32)
        write(&bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    private static func add(timeOf fields: Fields, to bytes: inout [UInt8]) {
        Self.add(fields.hour, to: &bytes)
        bytes.append(UInt8(ascii: ":"))
        Self.add(fields.minute, to: &bytes)
        bytes.append(UInt8(ascii: ":"))
        Self.add(fields.second, to: &bytes)
    }

    /// Adds at least four digits.
    private static func add(year: Int, to bytes: inout [UInt8]) {
        guard (0...9_999).contains(year) else { return bytes += String(year).utf8 }
        Self.add(year / 100, to: &bytes)
        Self.add(year % 100, to: &bytes)
    }

    /// Adds two digits.
    private static func add(_ number: Int, to bytes: inout [UInt8]) {
        bytes.append(0x30 + UInt8(number / 10))
        bytes.append(0x30 + UInt8(number % 10))
    }
}

// MARK: Reading

extension CalendarTime {
    /// Parses `20130524T000000Z`.
    package init?(basic text: String) {
        guard let time = text.withBytes({ CalendarTime(basic: $0) }) else { return nil }
        self = time
    }

    private init?(basic bytes: TextSlice) {
        guard bytes.count == 16, bytes[8] == 0x54, bytes[15] == 0x5A, let year = Self.number(bytes[0..<4]),
            let month = Self.number(bytes[4..<6]), let day = Self.number(bytes[6..<8]),
            let hour = Self.number(bytes[9..<11]), let minute = Self.number(bytes[11..<13]),
            let second = Self.number(bytes[13..<15])
        else { return nil }
        self.init(year: year, month: month, day: day, hour: hour, minute: minute, second: second)
    }

    /// Parses `2013-05-24`, or a time with a zone: `2013-05-24T00:00:00Z`, `2013-05-24T02:00+02:00`.
    ///
    /// A fraction is dropped: boto3 sends it in XML and not in headers, and the same date must never count as a
    /// shorter retention. Source: W3C, "Date and Time Formats", a profile of ISO 8601.
    package init?(iso8601 text: String) {
        let halves = text.split(separator: "T", maxSplits: 1, omittingEmptySubsequences: false)
        let day = halves[0].split(separator: "-", omittingEmptySubsequences: false).map { Self.number($0) }
        guard day.count == 3, let year = day[0], let month = day[1], let date = day[2] else { return nil }
        let time = halves.count == 2 ? halves[1] : "00:00Z"
        let local = time.prefix { !"Z+-".contains($0) }
        let parts = local.split(separator: ".", maxSplits: 1, omittingEmptySubsequences: false)
        let hasSeconds = parts[0].utf8.count { $0 == UInt8(ascii: ":") } == 2
        guard parts.count == 1 || hasSeconds && !parts[1].isEmpty && parts[1].hasOnlyDigits else { return nil }
        self.init(year: year, month: month, day: date, clock: parts[0], zone: time[local.endIndex...])
    }

    /// Like ``init(iso8601:)``, but a day without a time is refused, as in S3's retentions and POST policies.
    package init?(timestamp text: String) {
        guard text.contains("T") else { return nil }
        self.init(iso8601: text)
    }

    /// Parses the three formats of an HTTP date: IMF-fixdate, RFC 850 and asctime.
    ///
    /// Clients also send a day of one digit, and the zones `UTC` and `+0000`. A two-digit year is in 1970 to 2069. The
    /// weekday is not checked. Source: RFC 9110, section 5.6.7.
    package init?(httpDate text: String) {
        var words = text.split { $0 == " " || $0 == "," }
        if words.count == 4 {
            // RFC 850: `Sunday, 06-Nov-94 08:49:37 GMT`.
            words.replaceSubrange(1...1, with: words[1].split(separator: "-"))
        } else if words.count == 5 {
            // asctime: `Sun Nov  6 08:49:37 1994`.
            words = [words[0], words[2], words[1], words[4], words[3], "GMT"]
        }
        guard words.count == 6, let day = Self.number(words[1]),
            let month = Self.months.firstIndex(of: String(words[2])), var year = Self.number(words[3])
        else { return nil }
        if words[3].utf8.count == 2 { year += year < 70 ? 2_000 : 1_900 }
        let zone = words[5] == "GMT" || words[5] == "UTC" ? "Z" : words[5]
        self.init(year: year, month: month + 1, day: day, clock: words[4], zone: zone)
    }

    /// `clock` is `08:49` or `08:49:37`; `zone` is `Z`, `+02`, `+0200` or `+02:00`.
    private init?(year: Int, month: Int, day: Int, clock: Substring, zone: Substring) {
        let fields = clock.split(separator: ":", omittingEmptySubsequences: false).map { Self.number($0) } + [0]
        guard (3...4).contains(fields.count), let hour = fields[0], let minute = fields[1], let second = fields[2],
            let local = Self(year: year, month: month, day: day, hour: hour, minute: minute, second: second),
            let offset = Self.secondsAhead(in: zone)
        else { return nil }
        self.init(seconds: local.seconds - offset)
        guard Self.years.contains(self.seconds) else { return nil }
    }

    /// The seconds of the years 1 to 9999.
    private static let years: Range<Int64> = -62_135_596_800..<253_402_300_800

    private static func secondsAhead(in zone: Substring) -> Int64? {
        if zone == "Z" { return 0 }
        let rest = zone.dropFirst(3)
        let minutes = rest.isEmpty ? "00" : rest.trimmingPrefix(":")
        guard let sign = zone.first, "+-".contains(sign), zone.count >= 3, minutes.count == 2,
            let hour = Self.number(zone.prefix(3).dropFirst()), let minute = Self.number(minutes), hour < 24,
            minute < 60
        else { return nil }
        return Int64(hour * 3_600 + minute * 60) * (sign == "+" ? 1 : -1)
    }

    /// One to four digits.
    private static func number(_ digits: some StringProtocol) -> Int? {
        String(digits).withBytes { Self.number($0) }
    }

    private static func number(_ digits: TextSlice) -> Int? {
        guard (1...4).contains(digits.count) else { return nil }
        var number = 0
        for index in 0..<digits.count {
            let digit = digits[index]
            guard (0x30...0x39).contains(digit) else { return nil }
            number = number * 10 + Int(digit - 0x30)
        }
        return number
    }
}

extension HybridTime {
    package var calendarTime: CalendarTime { CalendarTime(seconds: Int64(self.seconds)) }
}
