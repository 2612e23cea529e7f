/// An operation on one key and what the client observed.
///
/// A key's state is the tag of its current version: the number of the put or copy that created it; 0 if there is none.
package struct KeyOperation: Hashable, Sendable {
    package enum Condition: Hashable, Sendable, CustomStringConvertible {
        case none
        case absent
        /// The current version has the body of this put.
        case body(of: Int)

        package var description: String {
            switch self {
            case .none: "no condition"
            case .absent: "if absent"
            case .body(let put): "if it has the body of #\(put)"
            }
        }
    }

    package enum Action: Hashable, Sendable, CustomStringConvertible {
        /// Read this state.
        case read(Int)
        case write(Int, if: Condition)
        case delete
        case deleteIf(Condition)
        /// Found an unknown version.
        case present
        /// Found the body of this put, in any version.
        case presentBody(of: Int)
        /// Removed an existing version.
        case remove
        /// The condition was false.
        case refused(Condition)
        /// Refused: there was no version to compare with.
        case missing
        /// Moved this version, nil if unknown, to the other key of the pair, under a condition on that key.
        case rename(Int?, if: Condition)

        package var description: String {
            switch self {
            case .read(0): "found nothing"
            case .read(let tag): "read tag \(tag)"
            case .write(let tag, .none): "wrote tag \(tag)"
            case .write(let tag, let condition): "wrote tag \(tag) \(condition)"
            case .delete: "deleted"
            case .deleteIf(let condition): "deleted \(condition)"
            case .present: "found a version"
            case .presentBody(let put): "found the body of #\(put)"
            case .remove: "removed a version"
            case .refused(let condition): "refused \(condition)"
            case .missing: "refused, no version"
            case .rename(let tag, let condition):
                "renamed \(tag.map { "tag \($0)" } ?? "its version"), \(condition)"
            }
        }

        /// Whether it changes any state.
        var mayChange: Bool {
            switch self {
            case .write, .delete, .deleteIf, .remove, .rename: true
            case .read, .present, .presentBody, .refused, .missing: false
            }
        }
    }

    /// Number of the client's request, which may consist of several such operations.
    package let number: Int
    package let action: Action
    /// Time of the request, in virtual nanoseconds.
    package let invoked: UInt64
    /// Time of the response, in virtual nanoseconds; nil if the outcome is unknown: the operation may take effect at
    /// any later time, or never.
    package let responded: UInt64?
    /// Which key of a pair: 0 or 1.
    package var place = 0

    package init(number: Int, _ action: Action, invoked: UInt64, responded: UInt64?) {
        self.number = number
        self.action = action
        self.invoked = invoked
        self.responded = responded
    }
}
