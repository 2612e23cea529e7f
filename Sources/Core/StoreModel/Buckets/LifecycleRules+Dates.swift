/// The length of a day in lifecycle rules.
///
/// Days begin at multiples of their length since 1970, so days of 24 hours begin at midnight UTC. Tests use shorter
/// days.
package struct LifecycleDay: Hashable, Sendable {
    /// Not 0.
    package let microseconds: UInt64

    /// - Precondition: not 0.
    package init(microseconds: UInt64) {
        precondition(microseconds > 0, "A day has a length.")
        self.microseconds = microseconds
    }

    /// The number of days that have begun.
    package func number(at time: UInt64) -> UInt64 { time / self.microseconds }

    /// The first beginning of a day at which something from `start` is `days` old.
    ///
    /// Source: S3 User Guide, "Lifecycle rules: based on an object's age".
    package func end(of days: UInt32, after start: HybridTime) -> HybridTime {
        let (age, isOld) = self.microseconds.multipliedReportingOverflow(by: UInt64(days))
        let (end, isLate) = start.microseconds.addingReportingOverflow(age)
        guard !isOld, !isLate else { return HybridTime(microseconds: .max) }
        let past = end % self.microseconds
        guard past > 0 else { return HybridTime(microseconds: end) }
        let (rounded, isBeyond) = (end - past).addingReportingOverflow(self.microseconds)
        assert(isBeyond || rounded.isMultiple(of: self.microseconds), "A day begins there.")
        assert(isBeyond || (1..<self.microseconds).contains(rounded - end), "It is the next beginning of a day.")
        return HybridTime(microseconds: isBeyond ? .max : rounded)
    }
}

/// The expiry time of an object, and the rule that sets it.
package struct LifecycleExpiry: Hashable, Sendable {
    package let time: HybridTime
    package let rule: String

    package init(time: HybridTime, rule: String) {
        self.time = time
        self.rule = rule
    }
}

extension LifecycleFilter {
    /// Whether the filter matches the key.
    package func matches(_ key: ObjectKey) -> Bool {
        self.prefix.map { key.bytes.starts(with: $0.utf8) } ?? true
    }

    /// Whether the filter has conditions beyond the key.
    package var isAboutContent: Bool {
        !self.tags.isEmpty || self.sizeAbove != nil || self.sizeBelow != nil
    }

    /// Whether the filter matches the version.
    ///
    /// A delete marker has neither tags nor a size, so it matches filters of keys only.
    package func matches(_ key: ObjectKey, _ version: Version) -> Bool {
        guard self.matches(key) else { return false }
        guard self.isAboutContent else { return true }
        return !version.isMarker && self.tags.allSatisfy { version.tags.contains($0) }
            && self.sizeAbove.map { version.size > $0 } ?? true && self.sizeBelow.map { version.size < $0 } ?? true
    }
}

extension LifecycleRule {
    /// When the current version expires by this rule; nil if never.
    package func expiry(of version: Version, _ key: ObjectKey, _ day: LifecycleDay) -> HybridTime? {
        guard self.isEnabled, self.filter.matches(key, version) else { return nil }
        return switch self.expiration {
        case .days(let days): day.end(of: days, after: version.modified)
        case .date(let date): date
        case .markers, nil: nil
        }
    }
}

extension LifecycleRules {
    /// The earliest expiry of the current version of a key; nil if it never expires.
    package func expiry(of version: Version, _ key: ObjectKey, _ day: LifecycleDay) -> LifecycleExpiry? {
        var first: LifecycleExpiry?
        for rule in self.rules {
            guard let time = rule.expiry(of: version, key, day), first.map({ time < $0.time }) ?? true else { continue }
            first = LifecycleExpiry(time: time, rule: rule.id)
        }
        assert(
            self.rules.allSatisfy { rule in
                rule.expiry(of: version, key, day).map { $0 >= first?.time ?? $0 } ?? true
            },
            "No rule expires it earlier."
        )
        return first
    }

    /// When the first rule aborts an upload of a key; nil if none does.
    package func abort(ofUploadTo key: ObjectKey, initiated: HybridTime, day: LifecycleDay) -> LifecycleExpiry? {
        self.rules.compactMap { rule -> LifecycleExpiry? in
            guard rule.isEnabled, rule.filter.matches(key), !rule.filter.isAboutContent, let days = rule.abortDays
            else { return nil }
            return LifecycleExpiry(time: day.end(of: days, after: initiated), rule: rule.id)
        }.min { $0.time < $1.time }
    }

    /// The longest common prefix of the keys that enabled rules match; nil if no rule is enabled.
    package var commonPrefix: [UInt8]? {
        var common: [UInt8]?
        for rule in self.rules where rule.isEnabled {
            let prefix = Array((rule.filter.prefix ?? "").utf8)
            guard let shorter = common else {
                common = prefix
                continue
            }
            common = zip(shorter, prefix).prefix { $0 == $1 }.map(\.0)
        }
        assert(
            self.rules.allSatisfy { rule in
                !rule.isEnabled || (rule.filter.prefix ?? "").utf8.starts(with: common ?? [])
            },
            "Each enabled rule matches only keys with the prefix."
        )
        return common
    }
}

extension BucketSettings {
    /// The bucket's lifecycle rules; nil if there are none, and while the bucket moves in.
    ///
    /// They were validated when they were set. If they cannot be decoded, no rule applies.
    package var lifecycle: LifecycleRules? {
        self[.lifecycle].flatMap { self.isImporting ? nil : try? LifecycleRules(decoding: $0) }
    }
}

extension ObjectRecord {
    /// The part of the record that lifecycle rules use: age, size and tags of versions.
    package var lifecycleFields: ObjectRecord {
        var record = self
        record.garbage = []
        record.fence = 0
        record.pending = nil
        record.versions = self.versions.map { version in
            var reduced = version.withoutContent
            reduced.tags = version.tags
            reduced.metadata = ObjectMetadata()
            reduced.checksums = []
            reduced.parts = []
            return reduced
        }

        return record
    }
}
