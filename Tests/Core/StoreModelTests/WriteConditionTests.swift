import StoreModel
import Testing

/// `If-Match` and `If-None-Match` of a write against the current version's ETag.
///
/// Source: S3 User Guide, "Conditional writes".
struct WriteConditionTests {
    @Test(
        "A conditional write fails with the error of S3",
        arguments: [
            (.none, nil, nil), (.none, "a", nil), (.absent, nil, nil), (.absent, "a", .preconditionFailed),
            (.matches(etag: "a"), "a", nil), (.matches(etag: "a"), "b", .preconditionFailed),
            (.matches(etag: "a"), nil, .targetMissing),
            // ETags are compared byte by byte: `*` is not a wildcard here.
            (.matches(etag: "*"), "a", .preconditionFailed), (.matches(etag: "A"), "a", .preconditionFailed),
        ] as [(WriteCondition, String?, WriteRefusal?)]
    )
    func refusal(condition: WriteCondition, etag: String?, expected: WriteRefusal?) {
        let found = etag.map { _ in (size: UInt64(3), modified: HybridTime(microseconds: 1)) }
        let refusal = condition.refusal(onETag: etag, size: found?.size, modified: found?.modified)
        #expect(refusal == expected)
    }

    @Test(
        "A deletion can require any version, a size and a time in seconds",
        arguments: [
            (.init(isRequired: true), true, nil), (.init(isRequired: true), false, .targetMissing),
            (.init(isRequired: false, size: 3), true, nil),
            (.init(isRequired: false, size: 4), true, .preconditionFailed),
            // An absent object satisfies a client that wants it deleted.
            (.init(isRequired: false, size: 4), false, nil), (.init(isRequired: false, modifiedSeconds: 7), true, nil),
            (.init(isRequired: false, modifiedSeconds: 8), true, .preconditionFailed),
            (.init(etag: "a", isRequired: true, size: 3, modifiedSeconds: 7), true, nil),
            (.init(etag: "b", isRequired: true, size: 3), true, .preconditionFailed),
            (.init(etag: "a", isRequired: true, size: 4), true, .preconditionFailed),
        ] as [(ExpectedVersion, Bool, WriteRefusal?)]
    )
    func deletion(expected: ExpectedVersion, exists: Bool, refusal: WriteRefusal?) {
        let found = WriteCondition.expects(expected).refusal(
            onETag: exists ? "a" : nil,
            size: exists ? 3 : nil,
            modified: exists ? HybridTime(microseconds: 7_999_999) : nil
        )
        #expect(found == refusal)
    }
}
