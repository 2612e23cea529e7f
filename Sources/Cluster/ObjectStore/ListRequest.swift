package import StoreModel

package struct ListRequest: Hashable, Sendable {
    package let bucket: BucketReference
    /// The ``Snapshot/generation`` of the snapshot that is listed; nil for the bucket itself.
    package var snapshot: UInt64?
    package var prefix: [UInt8]
    /// Nil lists all keys one by one.
    package var delimiter: [UInt8]?
    /// Only entries after this key or common prefix.
    package var after: [UInt8]?
    /// 0 to ``Limit/listEntries``; entries are keys and common prefixes together.
    package var limit: Int

    package init(
        bucket: some BucketSelector,
        prefix: [UInt8] = [],
        delimiter: [UInt8]? = nil,
        after: [UInt8]? = nil,
        limit: Int = Limit.listEntries
    ) {
        self.bucket = bucket.reference
        self.prefix = prefix
        self.delimiter = delimiter
        self.after = after
        self.limit = limit
    }

    /// The common prefix that stands for a key in this list; nil if it has an entry of its own.
    package func group(of name: [UInt8]) -> [UInt8]? {
        self.delimiter.flatMap { CommonPrefix.of(name, prefix: self.prefix, delimiter: $0) }
    }
}

/// One page of a listing, in byte order.
package struct ListPage: Sendable {
    package enum Entry: Sendable {
        case object(ObjectKey, ObjectSummary)
        case commonPrefix([UInt8])
    }

    package let entries: [Entry]
    /// Where the next page starts (``ListRequest/after``); nil at the end.
    package let next: [UInt8]?

    package init(entries: [Entry], next: [UInt8]?) {
        self.entries = entries
        self.next = next
    }
}
