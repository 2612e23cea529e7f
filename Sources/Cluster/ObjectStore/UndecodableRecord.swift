package import StoreModel

/// The cause of a ``ClusterError`` that one register has, and that no retry ends.
package struct UndecodableRecord: Error, CustomStringConvertible {
    package let key: RegisterKey
    package let reason: any Error
    /// True if a listing has found no entry before the key, so that it can be continued behind it.
    package let isFirstOfPage: Bool

    package init(of key: RegisterKey, reason: any Error, isFirstOfPage: Bool = false) {
        self.key = key
        self.reason = reason
        self.isFirstOfPage = isFirstOfPage
    }

    package var description: String { "\(self.reason)" }
}

extension ClusterError {
    /// The record that has caused the error; nil for all other causes.
    package var undecodable: UndecodableRecord? { self.cause as? UndecodableRecord }
}
