import AccessPolicy
package import ObjectStore
package import S3Client
import S3Gateway
package import S3Protocol
package import StoreModel

/// The settings of a bucket at another store, translated into the settings of a bucket here.
package struct RemoteSettings: Sendable {
    /// The kinds of bucket configuration that an import does not take over.
    private static let unsupported: [(subresource: String, root: String)] = [
        ("notification", "NotificationConfiguration"), ("replication", "ReplicationConfiguration"),
        ("website", "WebsiteConfiguration"), ("logging", "BucketLoggingStatus"),
    ]

    /// The translated settings.
    ///
    /// They have no owner, and a default encryption still names the key of the other store.
    package private(set) var settings = BucketSettings()
    /// One sentence for each setting that is not taken over.
    package private(set) var losses: [String] = []
    /// The subresources of the source bucket that the remote's access key may not read.
    package private(set) var unreadable: [String] = []
    /// Whether the source has a policy with a Deny that is not valid here.
    package private(set) var losesDenial = false
    private let source: RemoteBucket

    /// Reads the settings of the source, and validates each as if a client had sent it for the bucket `target`.
    package init(of source: RemoteBucket, for target: BucketName, hasTLS: Bool = false) async throws(RemoteError) {
        self.source = source
        try await self.readVersioning()
        var losesDefault = false
        self.settings[.objectLock] = try await self.read("object-lock") { body throws(S3Error) in
            // The value has to be checked, because some stores answer with an empty document if object lock is off.
            guard try XMLNode(parsing: body)["ObjectLockEnabled"] == "Enabled" else { return nil }
            let configuration = try? LockDocument.configuration(in: body)
            losesDefault = configuration == nil
            return (configuration ?? LockConfiguration()).encoded
        }
        if losesDefault { self.note("The default retention or event hold of new objects: set a default here.") }
        if self.settings.hasObjectLock { self.settings.versioning = .enabled }
        self.settings[.encryption] = try await self.read("encryption") { body throws(S3Error) in
            try XMLNode(parsing: body).isBlank
                ? nil : ((try? BucketEncryption(document: body)) ?? BucketEncryption()).encoded
        }
        let bucket = BucketSummary(name: target, created: HybridTime(microseconds: 0), settings: BucketSettings())
        for type in BucketDocumentType.all {
            var dropped: [String] = []
            let isOfMinIO = type.kind == .policy ? try await source.isOfMinIO() : false
            self.settings[type.kind] = try await self.read(type.subresource) { body throws(S3Error) in
                switch type.kind {
                case .policy:
                    try (isOfMinIO ? Self.marked(policyOfMinIO: body) : Self.withoutSite(body, dropped: &dropped)).map {
                        policy throws(S3Error) in
                        let stored = try type.parse(
                            try Self.policy(policy, renaming: source.name, to: target),
                            [],
                            bucket
                        )
                        if let reason = BucketPolicy(stored: stored, bucket: target.text).voidRestriction(
                            hasTLS: hasTLS
                        ) {
                            throw S3Error(.malformedPolicy, reason)
                        }
                        return stored
                    }
                case .lifecycle: try Self.rules(in: body, dropped: &dropped)
                default: try XMLNode(parsing: body).isBlank ? nil : type.parse(body, [], bucket)
                }
            }
            for text in dropped { self.note(text) }
        }
        for (subresource, root) in Self.unsupported {
            let response = try await source.client.request(.get, source.name, query: [(subresource, "")])
            if (try? await response.document(named: root))?.isBlank == false {
                let remedies = ["notification": "subscribe to a webhook here", "website": "configure the site here"]
                let reason = remedies[subresource] ?? "buckets here have none"
                self.note("The setting \(subresource): \(reason).")
            }
        }
    }

    var hasDenial: Bool { self.losesDenial || self.settings[.policy].map(Self.hasDenial) == true }

    /// Says why a policy here may allow more than the source's does now; nil if it does not.
    func widerRights(under policy: [UInt8]?) -> String? {
        let own = PolicyText(policy)
        let theirs = PolicyText(self.settings[.policy])
        func meanings(_ statements: [JSONValue]?) -> Set<JSONValue> {
            Set(
                (statements ?? []).map { statement in
                    guard case .object(var elements) = statement.normalized() else { return statement }
                    elements["Sid"] = nil
                    return .object(elements)
                }
            )
        }
        if self.unreadable.contains("policy") || self.losesDenial {
            guard own?.denials.isEmpty != false else { return nil }
            return self.losesDenial
                ? "the source's policy has a Deny that is not valid here"
                : "the remote's key may not read the source's policy, which may have a Deny"
        }
        guard meanings(theirs?.denials).isSubset(of: meanings(own?.denials)) else {
            return "the source's policy has a Deny that the bucket lacks"
        }
        let toAll = own?.statements.filter { statement in
            statement["Effect"]?.text == "Allow"
                && statement["Principal"].flatMap { ($0["AWS"] ?? $0).texts }?.contains("*") == true
        }
        return meanings(toAll).isSubset(of: meanings(theirs?.statements))
            ? nil : "the bucket's policy allows all users something that the source's does not"
    }

    var mayHaveVersions: Bool { self.settings.versioning != .never || self.unreadable.contains("versioning") }

    var mayHaveLocks: Bool {
        self.settings.hasObjectLock || self.mayHaveVersions && self.unreadable.contains("object-lock")
    }

    /// Records which attributes of an object the remote's access key may not read, since stores omit those attributes
    /// without an error.
    package mutating func checkPermissions(on key: ObjectKey) async throws(RemoteError) {
        let place = RemoteBucket.Place(bucket: self.source, key: key, version: nil)
        for subresource in ["tagging"] + (self.mayHaveLocks ? ["retention", "legal-hold"] : [])
        where try await place.send(.get, query: [(subresource, "")], headers: []).status == 403 {
            self.unreadable.append(subresource)
            self.note("The \(subresource) of objects: the remote's key may not read it.")
        }
    }

    private mutating func note(_ loss: String) {
        self.losses.append(RemoteError.printable(loss))
    }

    private mutating func readVersioning() async throws(RemoteError) {
        guard let body = try await self.read("versioning", parse: { $0 }) else { return }
        guard let root = try? XMLNode(parsing: body) else {
            throw RemoteError(.sourceInvalid, "its versioning cannot be read")
        }
        self.settings.versioning = ["Enabled": .enabled, "Suspended": .suspended][root["Status"]] ?? .never
        if root["ExcludedPrefixes"] != nil || root["ExcludeFolders"] == "true" {
            self.note("The exclusions from versioning: here all keys get versions.")
        }
    }

    /// Fetches one configuration of the source bucket, and converts it with `parse` to the form in which this cluster
    /// stores it.
    ///
    /// The result is nil if the bucket has no such configuration. It is also nil if the configuration may not be read,
    /// cannot be parsed or is too long; that is then noted as a setting which the import cannot take over.
    private mutating func read(
        _ subresource: String,
        parse: ([UInt8]) throws(S3Error) -> [UInt8]?
    ) async throws(RemoteError) -> [UInt8]? {
        let client = self.source.client
        let response = try await client.request(.get, self.source.name, query: [(subresource, "")])
        guard response.status == 200 else {
            let refusal = await response.failure()
            if response.status == 404, refusal.code.isEmpty {
                // A 404 without an S3 error code is ambiguous: Garage sends it if a bucket has no lifecycle rules, and
                // a proxy sends it if the store behind it is down. So the bucket is listed as a test. The list throws
                // if the store is down; if it succeeds, the setting is absent.
                _ = try await self.source.list(.probe, from: nil)
                return nil
            }
            guard refusal.error.problem != .sourceUnavailable, refusal.code != "NoSuchBucket", !refusal.isFromTarget
            else { throw refusal.error }
            if ![204, 404, 405, 501].contains(response.status) {
                self.unreadable.append(subresource)
                self.note("The setting \(subresource), if there is one: \(refusal.error)")
            }
            return nil
        }
        let body = try await response.content()
        // A store that does not know the subresource answers with a list of the bucket, which means that there is no
        // such setting.
        guard !body.isEmpty, (try? XMLNode(parsing: body, limits: .remote))?.name != "ListBucketResult" else {
            return nil
        }
        do throws(S3Error) {
            let stored = try parse(body)
            guard stored?.count ?? 0 <= Limit.bucketDocumentBytes else {
                throw .tooLong(bytesMax: Limit.bucketDocumentBytes)
            }
            return stored
        } catch {
            self.note("The setting \(subresource): \(error.message)")
            if subresource == "policy" { self.losesDenial = Self.hasDenial(policy: body) }
            return nil
        }
    }

    /// Whether a policy has a statement that is no Allow, or cannot be read at all.
    static func hasDenial(policy body: [UInt8]) -> Bool {
        PolicyText(body)?.denials.isEmpty != true
    }

    /// Leaves out the statement of `triolet website enable --public`; nil if no other remains.
    ///
    /// At the source it may cover only a publication, and here it would also cover the drafts.
    private static func withoutSite(_ body: [UInt8], dropped: inout [String]) -> [UInt8]? {
        guard var text = PolicyText(body),
            let index = text.statements.firstIndex(where: { $0["Sid"]?.text == PolicyText.idOfWebsite })
        else { return body }
        text.statements.remove(at: index)
        dropped.append("The public access of its web site, which may have drafts (website enable --public).")
        return text.encoded
    }

    /// Gives the statements of a bucket's policy from MinIO the ids under which they keep their meaning.
    ///
    /// MinIO applies only the statements for the principal `*`, so the others are left out; nil if none remains.
    private static func marked(policyOfMinIO body: [UInt8]) -> [UInt8]? {
        guard case .object(var policy)? = JSONValue(object: body), case .list(let all)? = policy["Statement"] else {
            return body
        }
        var statements: [JSONValue] = []
        for case .object(var statement) in all {
            let principals = statement["Principal"].flatMap { ($0["AWS"] ?? $0).texts } ?? []
            guard principals.contains(where: { !$0.isEmpty && $0.allSatisfy { $0 == "*" } }) else { continue }
            statement["Principal"] = .object(["AWS": .list([.text("*")])])
            statement["Sid"] = .text(
                "\(BucketPolicy.idPrefixOfMinIO)\(statements.count + 1)\(statement["Sid"]?.text.map { "-" + $0 } ?? "")"
            )
            statements.append(.object(statement))
        }
        policy["Statement"] = .list(statements)
        return statements.isEmpty ? nil : JSONValue.object(policy).encoded ?? body
    }

    /// Rewrites a bucket policy so that its resources name the target bucket instead of the source bucket.
    ///
    /// - Throws: `MalformedPolicy` if the names differ and a condition on the source of a copy may have the old one.
    private static func policy(_ body: [UInt8], renaming old: String, to new: BucketName) throws(S3Error) -> [UInt8] {
        guard old == new.text || !body.lazy.map({ $0 | 0x20 }).contains("x-amz-copy-source".utf8) else {
            throw S3Error(
                .malformedPolicy,
                "Its condition on s3:x-amz-copy-source does not follow the new name of the bucket."
            )
        }
        let arn = Array("arn:aws:s3:::\(old)".utf8)
        return JSONValue(object: body)?.normalized { text in
            let rest = text.utf8.dropFirst(arn.count)
            guard text.utf8.starts(with: arn), rest.first.map("/*".utf8.contains) ?? true else { return text }
            return new.arn + String(decoding: rest, as: UTF8.self)
        }.encoded ?? body
    }

    /// Keeps the lifecycle rules that are valid here; a rule is kept or dropped as a whole.
    ///
    /// Only transitions are removed from a rule, because they change where an object is stored, and not when it
    /// expires.
    private static func rules(in body: [UInt8], dropped: inout [String]) throws(S3Error) -> [UInt8]? {
        let rules = try XMLNode(parsing: body).all("Rule")
        var valid: [XMLNode] = []
        for whole in rules {
            let rule = whole.removing(["Transition", "NoncurrentVersionTransition"])
            let name = "lifecycle rule \(rule["ID"] ?? "without an id")"
            if rule != whole {
                dropped.append("The Transition of the \(name): this store has no tiers.")
                let actions = [
                    "Expiration", "NoncurrentVersionExpiration", "AbortIncompleteMultipartUpload",
                    "DelMarkerExpiration",
                ]
                if rule.removing(actions) == rule { continue }
            }
            do throws(S3Error) {
                _ = try LifecycleDocument.read(rules: [rule], headers: [])
                valid.append(rule)
            } catch {
                dropped.append("The \(name): \(error.message)")
            }
        }
        return valid.isEmpty ? nil : try LifecycleDocument.read(rules: valid, headers: []).encoded
    }
}

extension RemoteBucket {
    /// Whether the remote's address leads back to this cluster, so that a bucket would be imported into itself.
    ///
    /// The function sends a GetBucketVersioning request, and checks for the error `importFromItself`, which a cluster
    /// returns when it receives a request of its own import.
    package func refusesOwnImport() async throws(RemoteError) -> Bool {
        let response = try await self.client.request(.get, self.name, query: [("versioning", "")])
        let refusal = await response.failure()
        guard !refusal.isTransient else { throw refusal.error }
        return refusal.isFromTarget
    }

    /// Whether the source store is MinIO, which matters because MinIO's lists can omit keys.
    ///
    /// A proxy may hide the `Server` header, so the function requests an absent key and also looks for `x-minio-`
    /// headers in the response.
    package func isOfMinIO() async throws(RemoteError) -> Bool {
        let response = try await self.client.request(.head, self.name, ObjectKey(".triolet-absent"))
        guard !response.isTransientError else {
            throw await response.failure().error
        }
        return response.headers.contains {
            $0.name.hasPrefix("x-minio-") || $0.name == "server" && $0.value.hasPrefix("MinIO")
        }
    }
}

extension JSONValue {
    /// Returns the JSON value with its lists of strings sorted, because MinIO changes their order from one response to
    /// the next.
    package func normalized(replacing replace: (String) -> String = { $0 }) -> JSONValue {
        switch self {
        case .text(let text): .text(replace(text))
        case .object(let members): .object(members.mapValues { $0.normalized(replacing: replace) })
        case .list(let list):
            .list(
                self.texts?.map(replace).sorted { ExactText($0) < ExactText($1) }.map(JSONValue.text)
                    ?? list.map { $0.normalized(replacing: replace) }
            )
        default: self
        }
    }
}

extension StoredPolicy {
    /// The buckets among `names` to which an Allow of this policy may apply, for any user and under any condition.
    package func reachedBuckets(among names: [BucketName]) -> [BucketName] {
        let statements = IdentityPolicy(self, origin: "").parsed.statements.filter { statement in
            statement.isAllowing
                && (statement.actions.isNegated
                    || statement.actions.patterns.contains {
                        !PolicyAction.matching($0.text).isEmpty
                    })
        }
        guard !statements.contains(where: \.resources.isNegated) else { return names }
        // Cut each resource pattern, with a `/` appended, at its first wildcard or variable. The policy may apply to a
        // bucket if such a literal start is a prefix of the bucket's ARN plus `/`, or the other way round.
        let starts = Set(
            statements.flatMap(\.resources.patterns).map {
                Array(($0.text + "/").utf8.prefix { !"*?$".utf8.contains($0) })
            }
        )
        return names.filter { name in
            let folder = Array("\(name.arn)/".utf8)
            return starts.contains { $0.starts(with: folder) || folder.starts(with: $0) }
        }
    }
}

extension RemoteError {
    /// Shortens a sentence that contains names from another store, and replaces its control characters.
    static func printable(_ sentence: String) -> String { RemoteError(.sourceInvalid, sentence).description }
}
