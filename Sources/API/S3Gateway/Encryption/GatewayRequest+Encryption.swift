import Cryptography
import Encryption
import HTTPServer
import ObjectStore
import S3Protocol
import StoreModel

extension EncryptionHeaders {
    /// The encryption that an algorithm and a key id name, in headers or in a bucket's default.
    ///
    /// - Returns: nil for an algorithm that S3 does not have.
    static func request(
        algorithm: String,
        keyID: String?,
        hasBucketKey: Bool = false
    ) throws(S3Error) -> EncryptionRequest? {
        switch algorithm {
        case "AES256":
            guard keyID?.isEmpty ?? true else { throw Self.needsKMS }
            return .managed
        case "aws:kms":
            let key = try Self.namedKey(keyID, hasBucketKey: hasBucketKey)
            return .named(key.name, label: key.label)
        case "aws:kms:dsse": throw .notImplemented("Dual-layer encryption (aws:kms:dsse)")
        default: return nil
        }
    }

    fileprivate static let needsKMS = S3Error.invalidArgument(
        "A KMS key id needs the encryption algorithm aws:kms.",
        Self.algorithm,
        ""
    )
}

extension GatewayRequest {
    /// The encryption that the headers ask of a new object; nil if they ask for none.
    func newEncryption(_ settings: S3Settings) throws(S3Error) -> EncryptionRequest? {
        let name = EncryptionHeaders.algorithm
        let keyID = self.headers.first(EncryptionHeaders.keyID).flatMap { $0.isEmpty ? nil : $0 }
        let customer = try self.customerKey(settings)
        guard let algorithm = self.headers.first(name) else {
            guard keyID == nil else { throw EncryptionHeaders.needsKMS }
            return customer.map(EncryptionRequest.customer)
        }
        guard customer == nil else {
            throw .invalidArgument(
                "Server Side Encryption with Customer provided key is incompatible with the "
                    + "encryption method specified",
                name,
                algorithm
            )
        }
        let request = try EncryptionHeaders.request(
            algorithm: algorithm,
            keyID: keyID,
            hasBucketKey: self.headers.first(EncryptionHeaders.bucketKey)?.lowercased() == "true"
        )
        guard let request else {
            throw .invalidArgument("The encryption method specified is not supported", name, algorithm)
        }
        return request
    }

    /// The key of SSE-C in the headers with this prefix; nil if there is none of them.
    ///
    /// - Throws: `InvalidArgument`, without the key in it.
    func customerKey(
        _ settings: S3Settings,
        prefix: String = EncryptionHeaders.customer
    ) throws(S3Error) -> CustomerKey? {
        guard self.headers.indices.contains(where: { self.headers[$0].name.hasPrefix(prefix) }) else { return nil }
        func invalid(_ message: String) -> S3Error {
            S3Error(.invalidArgument, message, [.init("ArgumentName", EncryptionHeaders.algorithm)])
        }
        let subject = "Requests specifying Server Side Encryption with Customer provided keys must "
        guard self.exchange.isSecure || settings.acceptsCustomerKeysWithoutTLS else {
            throw invalid(
                subject + "be made over a secure connection. Behind a proxy that ends TLS, set "
                    + "encryption.customer_keys_without_tls."
            )
        }
        guard self.headers.first(prefix + "algorithm") == "AES256" else {
            throw invalid(subject + "provide a valid encryption algorithm.")
        }
        guard let bytes = self.headers.first(prefix + "key").flatMap({ Base64.bytes($0) }), let key = CustomerKey(bytes)
        else { throw invalid(subject + "provide an appropriate secret key.") }
        guard let md5 = self.headers.first(prefix + "key-md5") else {
            throw invalid(subject + "provide the client calculated MD5 of the secret key.")
        }
        guard Base64.bytes(md5) == Digest.md5(of: bytes) else {
            throw invalid("The calculated MD5 hash of the key did not match the hash that was provided.")
        }
        return key
    }

    /// The key of SSE-C with which the request reads an object; nil if the object needs none.
    ///
    /// - Throws: 400 if the headers do not fit the object's encryption, 403 for another key.
    func customerKey(toRead wrapped: WrappedKey?, _ settings: S3Settings) throws(S3Error) -> CustomerKey? {
        // Fast path: most objects are unencrypted, and most requests say nothing of encryption.
        let isMentioned = self.headers.indices.contains {
            self.headers[$0].prefix == .amazon && self.headers[$0].name.hasPrefix(EncryptionHeaders.algorithm)
        }
        guard isMentioned || wrapped != nil else { return nil }
        try self.refuseEncryptionHeader()
        let key = try self.customerKey(settings)
        try key.check(opens: wrapped)
        return key
    }

    /// The key of SSE-C with which the request adds a part; nil if the upload needs none.
    ///
    /// - Throws: 400 if the headers do not fit the upload's encryption.
    func customerKey(toWrite upload: UploadSummary, _ settings: S3Settings) throws(S3Error) -> CustomerKey? {
        // Some clients repeat the header of the upload, which is true if that is encrypted.
        if upload.encryption == nil { try self.refuseEncryptionHeader() }
        let key = try self.customerKey(settings)
        try key.check(continues: upload.encryption)
        return key
    }

    /// Whether the response may have checksums, which confirm guesses of the content.
    ///
    /// Under SSE-C that needs the key, also in requests that work without it.
    func maySeeChecksums(of wrapped: WrappedKey?, _ settings: S3Settings) -> Bool {
        guard let wrapped, wrapped.kind == .customer else { return true }
        return (try? self.customerKey(settings))?.unwrap(wrapped) != nil
    }

    private func refuseEncryptionHeader() throws(S3Error) {
        let name = EncryptionHeaders.algorithm
        guard let value = self.headers.first(name) else { return }
        throw .invalidArgument("\(name) header is not supported for this operation.", name, value)
    }
}

extension CustomerKey? {
    /// Throws `InvalidRequest` unless a part or a completion has the key of its upload.
    func check(continues upload: WrappedKey?) throws(S3Error) {
        do throws(S3Error) { try self.check(opens: upload) } catch {
            throw S3Error(.invalidRequest, "The encryption parameters are not those with which the upload was created.")
        }
    }

    /// Throws unless there is a key exactly if the object is under SSE-C, and it is the right one.
    func check(opens wrapped: WrappedKey?) throws(S3Error) {
        guard let wrapped, wrapped.kind == .customer else {
            guard self != nil else { return }
            throw S3Error(.invalidRequest, "The encryption parameters are not applicable to this object.")
        }
        guard let key = self else {
            throw S3Error(
                .invalidRequest,
                "The object was stored using a form of Server Side Encryption. The correct "
                    + "parameters must be provided to retrieve the object."
            )
        }
        guard key.unwrap(wrapped) != nil else {
            throw S3Error(ClusterError(.wrongCustomerKey), about: ErrorSubject())
        }
    }
}

extension ResponseHeaders {
    /// Says how an object or an upload is encrypted; says nothing of an unencrypted one.
    mutating func addEncryption(_ wrapped: WrappedKey?, in store: any ObjectStore, for request: GatewayRequest) {
        guard let wrapped else { return }
        switch wrapped.kind {
        case .managed: self.add(name: EncryptionHeaders.algorithm, value: "AES256")
        case .named:
            self.add(name: EncryptionHeaders.algorithm, value: "aws:kms")
            if let id = wrapped.label.id ?? store.keyName(of: wrapped) {
                self.add(name: EncryptionHeaders.keyID, value: id)
            }
            if wrapped.label.isBucketKeyEnabled {
                self.add(name: EncryptionHeaders.bucketKey, value: "true")
            }
            if let context = request.headers.first(EncryptionHeaders.context).flatMap({
                Base64.bytes($0)
            }) {
                self.add(name: EncryptionHeaders.context, value: Base64.text(context))
            }
        case .customer:
            self.add(name: EncryptionHeaders.customer + "algorithm", value: "AES256")
            let md5 = request.headers.first(EncryptionHeaders.customer + "key-md5").flatMap {
                Base64.bytes($0)
            }
            if let md5 {
                self.add(name: EncryptionHeaders.customer + "key-MD5", value: Base64.text(md5))
            }
        }
    }
}
