/// The rules by which the text of one policy is read.
struct PolicyDialect: Hashable, Sendable {
    /// Whether `${…}` is a variable.
    var hasVariables: Bool
    /// Whether the policy is attached to a user, group, role, key or session, and so may use the claims of a token.
    var isOfIdentity = false
    /// Whether the policy was written for MinIO; see ``MinIOQuestion``.
    var isOfMinIO = false
}
