package import S3Protocol
package import StoreModel

/// Request context of a policy evaluation: the values of condition keys.
package struct PolicyContext: Hashable, Sendable {
    /// The values of each condition key, by the key's name in lower case: condition keys are not case-sensitive.
    private var values: [ExactText: [String]] = [:]

    /// The properties whose values are not known yet, because the new object inherits them from a copy source or an
    /// upload that has not been read.
    package var pending: Set<Inheritance> = []

    /// A property of a new object or part that can be inherited instead of being given in the request.
    ///
    /// A copied or renamed object inherits from its source object, and a part from its multipart upload.
    package enum Inheritance: Hashable, Sendable {
        case tags, acl, storageClass, websiteRedirect, encryption, lock
    }

    /// The parts of a request that MinIO takes as they were sent, where S3 judges their effect.
    package struct Sent: Hashable, Sendable {
        let headers: [HeaderField]
        let tags: [Tag]
        let hasMaxKeys: Bool

        package init(headers: [HeaderField], tags: [Tag], hasMaxKeys: Bool) {
            self.headers = headers
            self.tags = tags
            self.hasMaxKeys = hasMaxKeys
        }
    }

    /// Nil if the action has no request of its own, as in a job.
    package var sent: Sent?
    package var sender = SenderAttributes()
    private(set) var existingTags: [Tag] = []
    private(set) var requestTags: [Tag] = []

    package init() {}

    /// The values of a key in lower case, also of one that ``sender`` has; nil if the request has none.
    func values(of key: String) -> [String]? {
        if let values = self.values[ExactText(key)] { return values }
        if key == PolicyConditionKey.minIOType { return [self.sender.minIOType.rawValue] }
        guard let claim = PolicyConditionKey.claim(in: key) else { return nil }
        let values = self.values[ExactText("jwt:" + claim)] ?? self.sender.claims?[claim] ?? []
        return values.isEmpty ? nil : values
    }

    /// Whether the key is a claim that the sender's token may have, but that its role does not pass on.
    func isWithheld(_ key: String) -> Bool {
        guard let claims = self.sender.claims, let claim = PolicyConditionKey.claim(in: key) else { return false }
        return claims[claim] == nil
    }

    /// Whether the value of the key is not known yet.
    package func isPending(_ key: PolicyConditionKey) -> Bool {
        self.pending.contains { inherited in
            switch inherited {
            case .tags: key.dependsOnTags
            case .acl: key.isOfACL
            case .storageClass: key.name == "s3:x-amz-storage-class"
            case .websiteRedirect: key.name == "s3:x-amz-website-redirect-location"
            case .encryption: key.isOfEncryption
            case .lock: key.name.hasPrefix("s3:object-lock-")
            }
        }
    }

    /// The values of a key; nil if the request has none.
    package subscript(key: String) -> [String]? {
        get { self.values[ExactText(key.lowercased())] }
        set { self.values[ExactText(key.lowercased())] = newValue }
    }

    /// Returns this context with the key set to one value, or with the key removed if `value` is nil.
    package func with(_ key: String, _ value: String?) -> PolicyContext {
        var context = self
        context[key] = value.map { [$0] }
        return context
    }

    /// Adds the tags that the object has.
    package mutating func add(existingTags tags: [Tag]) {
        self.existingTags += tags
        self.add(tags, prefix: PolicyConditionKey.existingTag)
    }

    /// Sets the tags that the request gives the object, replacing earlier ones.
    package mutating func set(requestTags tags: [Tag]) {
        self.values = self.values.filter {
            !$0.key.text.utf8.starts(with: PolicyConditionKey.requestTag.utf8)
        }
        self.requestTags = tags
        self[PolicyConditionKey.requestTagKeys] = tags.isEmpty ? nil : tags.map(\.key)
        self.add(tags, prefix: PolicyConditionKey.requestTag)
    }

    /// Adds tags as condition keys.
    ///
    /// Tags whose keys differ only in case become several values of one condition key.
    private mutating func add(_ tags: [Tag], prefix: String) {
        for tag in tags { self[prefix + tag.key, default: []].append(tag.value) }
    }

    private subscript(key: String, default values: [String]) -> [String] {
        get { self[key] ?? values }
        set { self[key] = newValue }
    }
}
