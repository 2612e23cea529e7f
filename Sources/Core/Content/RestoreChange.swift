package import Register
package import StoreModel

/// Adds a version of another cluster as the newest one, with its id and its time.
///
/// Compare-and-swap on the newest version, so that a repetition adds nothing and a client's write is never hidden.
package struct RestoreChange: RegisterChange {
    package enum Outcome: Hashable, Sendable {
        case restored(Version)
        /// The newest version is not the expected one; nothing changes.
        case overtaken
        case refused(WriteRefusal)
    }

    private let version: Version
    private let previous: VersionID?

    /// `previous` is the expected newest version; nil for a key without versions.
    package init(_ version: Version, after previous: VersionID?) {
        assert(version.id != previous, "A version does not follow itself.")
        self.version = version
        self.previous = previous
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        guard try ObjectRecord(value).newest?.id == self.previous else { return .keep(.overtaken) }
        return try PutChange(self.version, condition: .none).apply(to: value, ballot: ballot).map {
            switch $0 {
            case .stored(let version): .restored(version)
            case .refused(let refusal): .refused(refusal)
            case .repeated: preconditionFailure("The change has no request to repeat.")
            }
        }
    }
}
