package import Register
package import StoreModel

/// A change of the remotes and webhooks: any edit that keeps the record within its bound.
package struct ServersChange: RegisterChange {
    /// Changes the record, whose secrets may be encrypted; the edit runs again after a conflict.
    package typealias Edit = @Sendable (inout ServersRecord) throws -> Void

    /// The edited record would have more than `Limit.serverBytes`.
    package struct TooLarge: Error {}

    private let edit: Edit

    package init(_ edit: @escaping Edit) { self.edit = edit }

    /// The outcome is ``TooLarge``, or the error of the edit.
    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<
        Result<Void, any Error>
    > {
        let old = try ServersRecord(body: value?.body)
        var new = old
        do { try self.edit(&new) } catch { return .keep(.failure(error)) }
        guard new != old else { return .keep(.success(())) }
        let body = new.encoded
        // Encrypted secrets are longer, so a rotation of keys must be able to pass the bound.
        let isGrowing = new.withoutSecrets.encoded.count > old.withoutSecrets.encoded.count
        guard body.count <= Limit.serverBytes || !isGrowing else { return .keep(.failure(TooLarge())) }
        assert((try? ServersRecord(decoding: body)) == new, "The written record can be decoded.")
        return .write(body: new == ServersRecord() ? nil : body, hasGarbage: false, .success(()))
    }
}

extension ServersRecord {
    fileprivate var withoutSecrets: ServersRecord {
        var record = self
        record.secrets = self.secrets.map { StoredSecret(SecretText(""), label: $0.label) }
        return record
    }
}
