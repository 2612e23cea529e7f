/// Error of a request to the admin port.
package struct AdminError: Error, Hashable, Sendable {
    /// Each is one HTTP status (``status``).
    package enum Kind: Hashable, Sendable {
        /// The request is not valid.
        case invalid
        /// The token is missing or wrong.
        case unauthorized
        /// A web page of another site has sent the request.
        case forbidden
        /// No key, bucket, node, copy or path has that name.
        case unknown
        /// The path does not support the method; `allowed` is the `Allow` header.
        case wrongMethod(allowed: String)
        /// A change in progress, or the present state, prevents the change.
        case conflict
        /// The change may lose data, and the request lacks the parameter `confirm=true`.
        case unconfirmed
        /// The body is larger than ``AdminRequest/bodyBytesMax``.
        case tooLarge
        /// The body is not declared as JSON.
        case notJSON
        /// The `Host` header does not name this node.
        case misdirected
        /// Too many sign-ins have failed.
        case throttled
        /// The client may have given up while the request waited; it can be sent again.
        case abandoned
        /// Too few nodes reply; a change may have been made nevertheless.
        case unavailable
    }

    package var kind: Kind
    /// What is wrong, what is valid, and what to do.
    package var message: String

    package init(_ kind: Kind, _ message: String) {
        self.kind = kind
        self.message = message
    }
}
