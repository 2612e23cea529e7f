/// A change of an existing version; content, time and ETag never change.
package enum VersionEdit: Hashable, Sendable {
    case tags([Tag])
    case access(ACL)
    /// Nil removes the retention.
    case retention(Retention?, bypassesGovernance: Bool)
    case legalHold(Bool)
    /// The same content key, wrapped by a newer cluster key.
    case key(WrappedKey)
}
