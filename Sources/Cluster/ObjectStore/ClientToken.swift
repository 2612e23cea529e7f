/// Client token: the name that a client gives to all tries of one request.
///
/// A retry of a write that has taken effect changes nothing, and gets the answer of that try. Bounds:
/// docs/reference/retries.md.
package struct ClientToken: Hashable, Sendable {
    /// Chosen by the client, usually a UUID.
    package let text: String
    /// The sender's; empty without a signature.
    ///
    /// Tokens of different keys are unrelated.
    package let accessKey: String
    /// The conditions that the store sees as closures only, in any unambiguous form.
    package let conditions: [String]
    /// Whether a rename with the same token and other parameters is an error, instead of another request.
    package let forbidsReuse: Bool
    /// Whether the client says that this is its first try, which is always executed.
    package var isFirstTry: Bool

    package init(
        _ text: String,
        accessKey: String,
        conditions: [String] = [],
        forbidsReuse: Bool = false,
        isFirstTry: Bool = false
    ) {
        self.text = text
        self.accessKey = accessKey
        self.conditions = conditions
        self.forbidsReuse = forbidsReuse
        self.isFirstTry = isFirstTry
    }
}
