package import AccessPolicy
package import HTTPServer
import NIOCore
package import S3Protocol
import StoreModel

extension GatewayRequest {
    /// The request context of policies: the values of condition keys.
    ///
    /// If a header occurs twice, the first value counts, as for the operations. `version` is the one to be read or
    /// deleted. Source: IAM User Guide, "AWS global condition context keys"; S3 API Reference, "Amazon S3 Signature
    /// Version 4 Authentication Specific Policy Keys".
    package func policyContext(version: String?) throws(S3Error) -> PolicyContext {
        var context = PolicyContext(of: self.sender.user, at: self.renewed ?? self.received)
        context.set(self.exchange.client, isSecure: self.exchange.isSecure)
        context["s3:TlsVersion"] = self.exchange.tlsVersion.map { [$0] }
        context["aws:RequestedRegion"] = [self.region]
        context["aws:UserAgent"] = self.headers.first("user-agent").map { [$0] }
        context["aws:Referer"] = self.headers.first("referer").map { [$0] }
        for header in self.headers.reversed() where header.name.hasPrefix("x-amz-") {
            context["s3:\(header.name)"] = [header.value]
        }
        if case .user(let verified, _) = self.sender {
            self.add(verified, to: &context)
        }
        for name in ["prefix", "delimiter"] {
            context["s3:\(name)"] = self.target[name].map { [$0] }
        }
        let keysMax = self.target["max-keys"] ?? ""
        context["s3:max-keys"] = [keysMax.isEmpty ? String(Limit.listEntries) : keysMax]
        context["s3:VersionId"] = version.map { [$0] }
        // Decoded, since clients encode it in different ways. An invalid source fails the copy later.
        if let source = try? self.headers.first("x-amz-copy-source").map(CopySource.init(parsing:)) {
            context[PolicyConditionKey.copySource] = ["\(source.bucket)/\(source.key)"]
        }
        // The tags of a PutObjectTagging are in its body, and replace these later.
        let tags = try TagSet.read(self.headers)
        context.set(requestTags: tags)
        context.sent = .init(headers: self.headers, tags: tags, hasMaxKeys: !keysMax.isEmpty)
        return context
    }

    /// The request context with the keys that enforce conditional writes and deletions.
    ///
    /// RenameObject accepts more conditions than PutObject, and under some of them replaces any object: policies do not
    /// see those.
    ///
    /// Source: S3 User Guide, "Enforce conditional writes on Amazon S3 buckets" and "Enforce conditional deletes on
    /// Amazon S3 buckets".
    func policyContext(version: String?, of operation: S3Operation) throws(S3Error) -> PolicyContext {
        var context = try self.policyContext(version: version)
        context.pending = self.inheritance(of: operation)
        // An invalid lock fails the operation later.
        if operation.traits.contains(.setsAccessAndTags),
            let lock = try? LockHeaders.read(self.headers, at: self.received)
        {
            context.set(lock, at: self.received)
        }
        // A header that the operation ignores satisfies no condition.
        if operation == .renameObject || self.isForm {
            context[PolicyConditionKey.copySource] = nil
            context["s3:x-amz-metadata-directive"] = nil
        }
        switch operation.effect {
        case .createsObject, .renamesObject:
            context["s3:ObjectCreationOperation"] = ["true"]
            // An invalid condition fails the operation later.
            guard let condition = try? TargetCondition(self.headers), let name = condition.header else { break }
            context["s3:\(name)"] = self.headers.first(name.lowercased()).map { [$0] }
        case .preparesObject:
            context["s3:ObjectCreationOperation"] = ["false"]
        case .deletesObject: context["s3:if-match"] = self.headers.first("if-match").map { [$0] }
        case .none: break
        }
        return context
    }

    /// What the new object takes from its source, its upload or the object that it extends, whatever the headers say.
    func inheritance(of operation: S3Operation) -> Set<PolicyContext.Inheritance> {
        if operation.continuesUpload {
            return [.tags, .acl, .storageClass, .websiteRedirect, .lock]
        }
        if operation == .renameObject || self.extendsObject(by: operation) {
            return [.tags, .acl, .storageClass, .websiteRedirect]
        }
        return operation == .copyObject && self.headers.first("x-amz-tagging-directive") != "REPLACE" ? [.tags] : []
    }

    private func add(_ verified: VerifiedSignature, to context: inout PolicyContext) {
        context["s3:signatureversion"] = [verified.isVersion2 ? "AWS" : "AWS4-HMAC-SHA256"]
        let type = verified.isPresigned ? "REST-QUERY-STRING" : "REST-HEADER"
        context["s3:authType"] = [self.isForm ? "POST" : type]
        // An unsigned hash does not count.
        if !self.isForm {
            context["s3:x-amz-content-sha256"] = [verified.signedPayload.text]
        }
        guard verified.isPresigned else { return }
        let seconds = self.received.seconds - verified.signedAt.seconds
        context["s3:signatureAge"] = [String(seconds * 1_000)]
    }
}

extension PolicyContext {
    /// The condition keys of the time and of the sender, who is nil without a signature.
    package init(of user: S3User?, at now: CalendarTime) {
        self.init()
        self["aws:CurrentTime"] = [now.iso8601]
        self["aws:EpochTime"] = [String(now.seconds)]
        self["aws:ViaAWSService"] = ["false"]
        self["aws:PrincipalType"] = [user.map { $0.role == nil ? "User" : "AssumedRole" } ?? "Anonymous"]
        self.sender.minIOType = .anonymous
        guard let user else { return }
        self.sender = user.rules.attributes
        self["aws:userid"] = [user.id]
        self["aws:username"] = [user.displayName]
        self["aws:PrincipalAccount"] = [user.account]
        self["aws:PrincipalArn"] = [user.arn]
        self["aws:PrincipalIsAWSService"] = ["false"]
        guard let session = user.session else { return }
        self["aws:TokenIssueTime"] = [session.claims.issued.iso8601]
        self["aws:FederatedProvider"] = user.role.map { [$0.issuerURL] }
    }

    package mutating func set(_ client: ClientAddress, isSecure: Bool) {
        self["aws:SourceIp"] = client.socket?.ipAddress.map { [$0] }
        self["aws:SecureTransport"] = [String(isSecure)]
    }
}
