package import StoreModel

/// The cause of a ``ClusterError`` that one register has, and that no retry ends.
package struct UndecodableRecord: Error, CustomStringConvertible {
    package let key: RegisterKey
    package let reason: any Error
    /// True if a listing has returned all entries before the key, and can be continued behind it.
    package fileprivate(set) var endsListing = false

    package init(of key: RegisterKey, reason: any Error) {
        self.key = key
        self.reason = reason
    }

    package var description: String { "\(self.reason)" }
}

extension ClusterError {
    /// The record that has caused the error; nil for all other causes.
    package var undecodable: UndecodableRecord? { self.cause as? UndecodableRecord }

    /// This error as that of a listing, which cannot decide the entry of a key.
    package func endingListing(at key: RegisterKey) -> ClusterError {
        var record = UndecodableRecord(of: key, reason: self.cause ?? self)
        record.endsListing = true
        return ClusterError(self.code, self.detail, cause: record)
    }
}
