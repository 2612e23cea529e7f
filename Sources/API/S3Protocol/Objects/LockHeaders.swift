package import StoreModel

/// The headers that carry the lock of a version, in requests and in responses.
///
/// Source: S3 API Reference, "PutObject" and "GetObject".
package enum LockHeaders {
    package static let prefix = "x-amz-object-lock-"
    package static let mode = prefix + "mode"
    package static let date = prefix + "retain-until-date"
    package static let hold = prefix + "legal-hold"

    /// - Throws: `InvalidArgument`, also for a date that is not after `now`.
    package static func read(_ headers: [HeaderField], at now: CalendarTime) throws(S3Error) -> ObjectLock {
        var lock = ObjectLock()
        if let text = headers.first(Self.hold) {
            guard let isOn = Self.legalHold(text) else {
                throw .invalidArgument("Legal Hold must be either of 'ON' or 'OFF'", Self.hold, text)
            }
            lock.legalHold = isOn
        }
        let name = headers.first(Self.mode)
        let date = headers.first(Self.date)
        if name == nil, date == nil { return lock }
        guard let name, let date else {
            throw S3Error(
                .invalidArgument,
                "\(Self.date) and \(Self.mode) must both be supplied",
                [.init("ArgumentName", name == nil ? Self.mode : Self.date)]
            )
        }
        guard let mode = Retention.Mode(name: name) else {
            throw .invalidArgument("Unknown wormMode directive.", Self.mode, name)
        }
        lock.retention = try Retention(mode, until: date, named: Self.date, at: now)
        return lock
    }

    /// Calls `add` with the name and the value of each header.
    package static func write(_ lock: ObjectLock, _ add: (String, String) -> Void) {
        if let retention = lock.retention {
            add(Self.mode, retention.mode.name)
            add(Self.date, retention.date)
        }
        if let isOn = lock.legalHold { add(Self.hold, Self.status(isOn)) }
    }

    /// Parses the status of a legal hold; nil unless it is `ON` or `OFF`.
    package static func legalHold(_ status: String?) -> Bool? {
        [true, false].first { Self.status($0) == status }
    }

    package static func status(_ isOn: Bool) -> String { isOn ? "ON" : "OFF" }
}

extension Retention {
    /// A retention as a request gives it; `name` is the header or element that has the date.
    ///
    /// - Throws: `InvalidArgument` unless the date is valid and after `now`.
    package init(_ mode: Mode, until text: String, named name: String, at now: CalendarTime) throws(S3Error) {
        guard let date = CalendarTime(timestamp: text) else {
            throw .invalidArgument("The retain until date must be provided in ISO 8601 format", name, text)
        }
        guard date > now, date.seconds > 0 else {
            throw .invalidArgument("The retain until date must be in the future!", name, text)
        }
        self.init(mode, until: UInt64(date.seconds))
    }

    /// The end, as `2027-01-05T00:00:00.000Z`: minio-py reads neither an offset nor more decimals.
    package var date: String { CalendarTime(seconds: Int64(self.until)).iso8601 }
}

extension Retention.Mode {
    package init?(name: String?) {
        guard let mode = Self.allCases.first(where: { $0.name == name }) else { return nil }
        self = mode
    }
}
