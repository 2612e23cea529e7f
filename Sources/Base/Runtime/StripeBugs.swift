#if INJECTED_BUGS

/// Injected bugs of coded content and of several disks; each breaks one rule.
///
/// Source: docs/protocol/erasure-coding.md.
package struct StripeBugs: OptionSet, Hashable, Sendable {
    package let rawValue: UInt16

    package init(rawValue: UInt16) { self.rawValue = rawValue }

    /// A stripe is acknowledged as soon as it is readable (E12).
    package static let stripeWithoutSpare = StripeBugs(rawValue: 1 << 0)
    /// A handoff copy is deleted when its own primary location has it (E16).
    package static let handoffDroppedBeforeParity = StripeBugs(rawValue: 1 << 1)
    /// A layout change moves no stripes (E17).
    package static let stripesNotMigrated = StripeBugs(rawValue: 1 << 2)
    /// The runs of a manifest do not keep the parity of their stripes (E2).
    package static let parityNotKept = StripeBugs(rawValue: 1 << 3)
    /// A degraded read takes an unreachable data chunk for zeros (E10).
    package static let unreachableIsZero = StripeBugs(rawValue: 1 << 4)
    /// A degraded read compares no block with the stripe table (E9).
    package static let stripeTableIgnored = StripeBugs(rawValue: 1 << 5)
    /// A coded body is taken to end with its first short chunk (E37).
    package static let codedBodyPiggybacked = StripeBugs(rawValue: 1 << 6)
    /// Parity buffers share the memory limiter of data chunks (E14).
    package static let parityInUploadMemory = StripeBugs(rawValue: 1 << 7)
    /// The replicas of a copy pull the chunks of a coded source (E36).
    package static let codedSourcePulled = StripeBugs(rawValue: 1 << 8)
    /// A node ignores stripes when it chooses a disk (E29).
    package static let stripeOnOneDisk = StripeBugs(rawValue: 1 << 9)
    /// A node reports the chunks of a failed disk as present (E30).
    package static let lostDiskCounted = StripeBugs(rawValue: 1 << 10)
    /// Volumes on further disks serve as a redo log (E33).
    package static let redoLogOnDataDisk = StripeBugs(rawValue: 1 << 11)
    /// A disk that returns in an earlier state counts as complete (F3).
    package static let olderDiskTrusted = StripeBugs(rawValue: 1 << 12)
    /// The copysets of incomplete content are not recorded (F1).
    package static let copysetsIgnored = StripeBugs(rawValue: 1 << 13)
}

#endif
