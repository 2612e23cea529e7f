package import Register
package import StoreModel

/// A change of the list of access keys.
///
/// Uniqueness is checked here, on the chosen list: two nodes that create keys concurrently cannot
/// create the same key, nor two users with one name.
///
/// Source: docs/protocol/registers.md, "Access keys".
package enum AccessKeysChange: RegisterChange {
    case create(AccessKey)
    case delete(id: String)

    package enum Outcome: Hashable, Sendable {
        case created
        /// A key with this id exists and stays unchanged.
        case idTaken
        /// A user with this name has another id or account, or the reverse.
        case userDiffers(KeyUser)
        /// The list has ``Limit/accessKeys``.
        case full
        case deleted(AccessKey)
        case absent
    }

    package func apply(
        to value: RegisterValue?,
        ballot: Ballot
    ) throws(RecordError) -> ChangeDecision<Outcome> {
        var keys: [AccessKey] = []
        if let body = value?.body { keys = try AccessKeysRecord(decoding: body).keys }
        switch self {
        case .create(let key):
            guard !keys.contains(where: { $0.id == key.id }) else { return .keep(.idTaken) }
            let namesake = keys.first { $0.user != key.user && $0.user.clashes(with: key.user) }
            if let namesake { return .keep(.userDiffers(namesake.user)) }
            guard keys.count < Limit.accessKeys else { return .keep(.full) }
            return Self.write(keys + [key], outcome: .created)
        case .delete(let id):
            guard let key = keys.first(where: { $0.id == id }) else { return .keep(.absent) }
            let rest = keys.filter { $0.id != id }
            assert(rest.count == keys.count - 1, "Exactly one key is deleted.")
            return Self.write(rest, outcome: .deleted(key))
        }
    }

    /// Writes the list; an empty list has no record.
    private static func write(_ keys: [AccessKey], outcome: Outcome) -> ChangeDecision<Outcome> {
        let body = keys.isEmpty ? nil : AccessKeysRecord(keys).encoded
        assert(
            body.map { (try? AccessKeysRecord(decoding: $0))?.keys.count == keys.count } ?? true,
            "The written record can be decoded."
        )
        return .write(body: body, hasGarbage: false, outcome)
    }
}

extension KeyUser {
    fileprivate func clashes(with other: KeyUser) -> Bool {
        self.id == other.id || self.name == other.name || self.account == other.account
    }
}

/// Replaces access keys by the same ones with newly encrypted secrets, unless they have changed.
package struct ReencryptAccessKeysChange: RegisterChange {
    private let replacements: [AccessKey: AccessKey]

    /// `replacements` has the new form of each key under the form that was read.
    package init(_ replacements: [AccessKey: AccessKey]) { self.replacements = replacements }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError)
        -> ChangeDecision<Void>
    {
        guard let body = value?.body else { return .keep(()) }
        let keys = try AccessKeysRecord(decoding: body).keys.map { self.replacements[$0] ?? $0 }
        return .write(body: AccessKeysRecord(keys).encoded, hasGarbage: false, ())
    }
}
