import S3Protocol
import StoreModel

extension WriteCondition {
    /// Converts the conditions of a deletion, which may also name a size and a time.
    init(_ condition: DeleteCondition) {
        let isPlain = !condition.isAnyRequired && condition.size == nil && condition.modified == nil
        if isPlain || condition.target == .absent {
            self.init(condition.target)
            return
        }
        var expected = ExpectedVersion(isRequired: condition.isAnyRequired, size: condition.size)
        if case .matches(let etag) = condition.target {
            expected.etag = etag
            expected.isRequired = true
        }
        // No object is older than 1970.
        expected.modifiedSeconds = condition.modified.map { UInt64(exactly: $0.seconds) ?? .max }
        self = .expects(expected)
    }
}
