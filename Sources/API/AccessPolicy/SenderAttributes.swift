/// What identity policies can ask about a sender, besides its name.
package struct SenderAttributes: Hashable, Sendable {
    /// The values of `aws:principaltype` in MinIO.
    package enum MinIOType: String, Sendable {
        case anonymous = "Anonymous"
        case user = "User"
        /// A service account or a session.
        case derived = "AssumedRole"
        /// A key or a session of root.
        case root = "Account"
    }

    /// The values of the claims that the role of a web identity names, by the claim's name in lower case.
    ///
    /// A claim that the token lacks has an empty list. The table is nil for a sender without a token.
    package var claims: [String: [String]]?
    package var minIOType = MinIOType.user

    package init() {}
}
