package import Encryption
package import ObjectStore
package import StoreModel

/// How the target of a copy gets its content; pure.
///
/// ``ObjectCopier`` describes the methods. Source: docs/protocol/content.md.
package enum CopyMethod: Hashable, Sendable {
    /// The bytes are in the source's version, and go into the target's.
    case inline
    /// The target references the source's chunks.
    case reference
    /// The target's replicas pull the source's chunks, as they are stored.
    case pullChunks
    /// The coordinator reads the content, and stores it again.
    case rewrite

    /// The method for a whole object; `encryption` is what the request or a default asks for.
    package init(source: Version, request: CopyRequest, encryption: EncryptionRequest?) {
        if case .replaced = KeyChange(source: source, request: request, encryption: encryption) {
            self = .rewrite
        } else if case .inline = source.content {
            self = .inline
        } else {
            self.init(chunksOf: source, to: request.storageClass, mode: request.mode)
        }
    }

    /// The method for a part of an upload, which is never inline.
    ///
    /// - Parameters:
    ///   - source: The version of which the part is a range.
    ///   - storageClass: That of the upload.
    ///   - mode: That of the request.
    ///   - keepsChunks: Whether the part can consist of the source's chunks as they are stored.
    ///   - lacksChecksum: Whether the range has to be read for a checksum that the upload requires.
    init(
        partOf source: Version,
        to storageClass: StorageClass,
        mode: CopyRequest.Mode,
        keepsChunks: Bool,
        lacksChecksum: Bool
    ) {
        guard keepsChunks, case .manifest = source.content else {
            self = .rewrite
            return
        }
        self.init(chunksOf: source, to: storageClass, mode: mode)
        // The bytes pass through the coordinator for the checksum anyway.
        if self == .pullChunks, lacksChecksum { self = .rewrite }
    }

    private init(chunksOf source: Version, to storageClass: StorageClass, mode: CopyRequest.Mode) {
        self = mode != .independent && source.storageClass == storageClass ? .reference : .pullChunks
    }

    /// Whether the time of the copy grows with the size of the object.
    package var movesContent: Bool { self == .pullChunks || self == .rewrite }
}

/// What a copy does with the content key of its source; pure.
///
///     source                  target asks for nothing    target asks for encryption
///     unencrypted             kept (there is none)       replaced
///     partly unencrypted      kept                       replaced
///     under a cluster key     kept                       rewrapped
///     under a customer's key  replaced, by none          rewrapped
///
/// Source: docs/protocol/encryption.md, "Copies".
enum KeyChange: Sendable {
    case kept
    /// The stored bytes stay, and another key wraps their content key.
    case rewrapped(WrappedKey, by: EncryptionRequest)
    /// The target has other stored bytes: under a new content key, or unencrypted.
    case replaced

    init(source: Version, request: CopyRequest, encryption wanted: EncryptionRequest?) {
        let isCustomers = source.encryption?.key.kind == .customer
        if request.keepsEncryption || (isCustomers ? request.keepsCustomerKey : wanted == nil) {
            self = .kept
        } else if let wanted, let encryption = source.encryption, !encryption.isPartial {
            self = .rewrapped(encryption.key, by: wanted)
        } else {
            self = .replaced
        }
    }
}

/// The result of one attempt to copy.
enum CopyOutcome<Value> {
    case copied(Value)
    /// The source's content was deleted after its version was read, and nothing was committed.
    case sourceGone
}

extension CopyOutcome: Sendable where Value: Sendable {}
