import ObjectStore

/// The pauses of one key at a store that asks for fewer requests.
///
/// Such an answer says nothing about the key, so it counts as a failure only after all pauses, about five minutes.
struct SlowDownPauses: Sendable {
    private static let seconds = [1, 2, 4, 8, 15, 30, 60, 60, 60, 60]

    /// How many pauses were made.
    private(set) var count = 0

    /// The pause before the next attempt, at least as long as the store asks; nil if `error` counts as a failure.
    mutating func next(after error: RemoteError?) -> Duration? {
        guard let asked = error?.slowDown, self.count < Self.seconds.count else { return nil }
        defer { self.count += 1 }
        return max(asked, .seconds(Self.seconds[self.count]))
    }
}
