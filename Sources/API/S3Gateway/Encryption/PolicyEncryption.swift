import AccessPolicy
import Encryption
package import ObjectStore
import S3Protocol
package import StoreModel

/// The encryption that a new object really gets, by which a policy judges its write.
///
/// Headers do not say that: a default applies without any, a copy may keep the encryption of its source, and a part has
/// that of its upload. Source: docs/operate/encryption.md, "Policies".
package enum PolicyEncryption: Hashable, Sendable {
    case unencrypted
    /// SSE-S3.
    case managed
    /// SSE-KMS, with the plain name of the key; nil if this node lacks the key.
    case named(String?)
    /// SSE-C.
    case customer

    init(_ request: EncryptionRequest) {
        switch request {
        case .managed: self = .managed
        case .named(let name, _): self = .named(name)
        case .customer: self = .customer
        }
    }

    /// What headers ask for, or nil; invalid ones fail the write after its authorization.
    init?(askedBy headers: [HeaderField]) {
        guard let algorithm = headers.first(EncryptionHeaders.algorithm) else {
            guard let cipher = headers.first(EncryptionHeaders.customer + "algorithm") else { return nil }
            self = cipher == "AES256" ? .customer : .unencrypted
            return
        }
        let keyID = headers.first(EncryptionHeaders.keyID)
        let request = try? EncryptionHeaders.request(algorithm: algorithm, keyID: keyID)
        self = request.map { PolicyEncryption($0) } ?? .unencrypted
    }

    /// The encryption of an existing object or upload.
    package init(of key: WrappedKey?, in store: any ObjectStore) {
        switch key?.kind {
        case nil: self = .unencrypted
        case .managed?: self = .managed
        case .named?: self = .named(key.flatMap(store.keyName))
        case .customer?: self = .customer
        }
    }

    /// The default of a bucket, else that of the cluster; nil if there is none.
    package init?(defaultOf bucket: BucketSummary, encryptsAll: Bool) {
        guard let request = EncryptionRequest(defaultOf: bucket.settings, encryptsAll: encryptsAll) else { return nil }
        self.init(request)
    }
}

extension PolicyContext {
    /// Whether the condition keys describe an object without encryption.
    var isUnencrypted: Bool {
        self[PolicyConditionKey.encryption] == nil && self[PolicyConditionKey.customerAlgorithm] == nil
    }

    /// Sets the condition keys as the headers of a PutObject with this encryption would.
    package mutating func set(_ encryption: PolicyEncryption) {
        self.pending.remove(.encryption)
        var algorithm: String?
        var keyName: String?
        switch encryption {
        case .unencrypted, .customer: break
        case .managed: algorithm = "AES256"
        case .named(let name):
            algorithm = "aws:kms"
            keyName = name
        }
        self[PolicyConditionKey.encryption] = algorithm.map { [$0] }
        self[PolicyConditionKey.keyID] = keyName.map { [$0] }
        self[PolicyConditionKey.customerAlgorithm] = encryption == .customer ? ["AES256"] : nil
    }
}
