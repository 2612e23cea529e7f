/// Faults of the links between machines.
package struct LinkFaults: Hashable, Sendable {
    /// Messages of 1,000 that are lost.
    package var lossPermille = 0
    /// Messages of 1,000 that arrive twice.
    package var duplicatePermille = 0
    /// Messages of 1,000 that are delayed by ``lateMicroseconds``.
    package var latePermille = 0
    package var delayMicroseconds = 50...500
    package var lateMicroseconds = 1_000...1_500_000

    package init() {}

    package static let none = LinkFaults()
}
