package import ObjectStore
package import Replication
import Runtime
import S3Client
import S3Gateway
import S3Protocol
package import StoreModel
import Synchronization

extension S3Connector: TargetConnector {
    package func open(
        _ target: ReplicationTarget,
        at remote: RemoteRecord,
        throttle: UploadThrottle?
    ) async throws(RemoteError) -> any TargetStore {
        let client = try self.client(of: remote)
        return S3Target(
            client: client,
            profile: try await TargetProfile(of: target, asking: client.patient),
            traits: self.traits(of: target.bucket, at: remote),
            throttle: throttle
        )
    }
}

/// Writes remote copies to a target with S3 requests.
///
/// A Triolet gets the same requests as any other store, with one further header that has the mark of a remote copy.
/// Other stores keep that mark in user metadata. What stores really do: docs/reference/replication.md, "Targets".
final class S3Target: TargetStore {
    let client: S3Client
    let profile: TargetProfile
    /// The headers with which a trial upload has shown that the target encrypts; nil before that trial.
    let encryption = Mutex<[HeaderField]?>(nil)
    /// They outlive this value, which each probe replaces.
    let traits: StoreTraits
    let throttle: UploadThrottle?

    init(client: S3Client, profile: TargetProfile, traits: StoreTraits, throttle: UploadThrottle?) {
        self.client = client
        self.profile = profile
        self.traits = traits
        self.throttle = throttle
    }

    func find(_ name: RemoteCopyName, version: String?) async throws -> TargetObject {
        guard self.profile.isTriolet || !name.key.mayLeaveItsFolder && !name.path.contains("__XLDIR__") else {
            throw RemoteError(.unsupportedKey, "another store may take this key for the path of another object")
        }
        let query = [("versionId", version)]
        let response = try await self.client.request(
            .head,
            name.bucket,
            name.key,
            query: query,
            headers: [HeaderField("x-amz-checksum-mode", "ENABLED")]
        )
        if response.status == 200 { return self.object(name, in: response.headers) }
        // A GET follows the HEAD, because only its body has the error code that tells a missing key from a proxy's 404.
        if response.status != 404 || !self.profile.isTriolet {
            let answer = try await self.client.request(.get, name.bucket, name.key, query: query)
            if answer.status == 200 { return self.object(name, in: answer.headers) }
            let refusal = await answer.failure()
            if refusal.error.problem == .needsCustomerKey {
                return TargetObject(name, state: .unmarked)
            }
            if refusal.isForName { throw RemoteError(.unsupportedKey, refusal.error.description) }
            guard ["NoSuchKey", "NoSuchVersion"].contains(refusal.code) else { throw refusal.error }
        }
        return TargetObject(name, state: response.headers.first("x-amz-delete-marker") == "true" ? .deleted : .empty)
    }

    private func object(_ name: RemoteCopyName, in headers: [HeaderField]) -> TargetObject {
        // The headers are parsed without the user metadata. At other stores that metadata includes the replica mark, so
        // it may exceed this cluster's size limit for metadata, and parsing would fail.
        guard let object = try? RemoteObject(headers.filter { !$0.name.hasPrefix(MetadataHeaders.prefix) }),
            let mark = self.profile.isTriolet
                ? RemoteCopyHeader.mark(in: headers) : MetadataMark(in: headers)?.mark(confirmedBy: object),
            // Normally an object counts as a remote copy only if its mark names this source bucket and key. A nonzero
            // ticket means that the target keeps recovery points and accepts writes only from its source. There, an
            // object whose mark names another source also counts as a remote copy, an outdated one.
            name.isSource(of: mark) || name.ticket != 0
        else { return TargetObject(name, state: .unmarked) }
        var found = TargetObject(name, state: .replica(mark), object: object)
        found.mayHaveTags = headers.first("x-amz-tagging-count") ?? "0" != "0"
        return found
    }

    func versions(of name: RemoteCopyName) async throws -> [RemoteVersion] {
        var query = RemoteQuery(includesVersions: true)
        query.prefix = name.key
        query.isForOneKey = true
        query.limit = 20
        query.versionsMax = Limit.listEntries
        let page = try await RemoteBucket(name.bucket, client: self.client).list(query, from: nil)
        return page.keys.first { $0.key == name.key }?.versions ?? []
    }

    func put(
        _ version: Version,
        content: any ObjectHandle,
        twin: TargetObject?,
        replacing old: TargetObject
    ) async throws {
        // A key that ends with a slash must be empty at other stores: MinIO keeps no versions of such an object, and
        // SeaweedFS drops its content.
        guard self.profile.isTriolet || version.size == 0 || old.name.key.bytes.last != UInt8(ascii: "/") else {
            throw RemoteError(.unsupportedKey, "other stores lose the content of a folder's key")
        }
        try await RemoteCopyUpload(of: version, content: content, twin: twin, replacing: old, at: self).run()
    }

    func update(_ replica: TargetObject, to version: Version, keepsEdits: Bool) async throws {
        guard let object = replica.object else { return }
        func put(_ subresource: String, _ document: [UInt8], headers: [HeaderField] = []) async throws {
            var headers = headers
            if self.profile.isTriolet, let mark = replica.mark {
                headers.append(HeaderField(RemoteCopyHeader.name, Base64.text(mark.encoded)))
            }
            var request = replica.name.request(.put).with(headers)
            request.query = [(subresource, ""), ("versionId", self.versionID(of: replica))]
            request.body = .document(document)
            try await self.write(request, to: replica.name)
        }
        if replica.mayHaveTags || !version.tags.isEmpty, !self.traits.has(.refusesTags),
            let tags = try await self.tags(of: replica), Set(tags) != Set(version.tags), tags.isEmpty || !keepsEdits
        {
            do { try await put("tagging", TagSet.document(version.tags)) } catch let error as RemoteError
                where error.refusal == .feature && !self.profile.isTriolet
            {
                // B2 answers each read of tags with an empty list, and refuses only this write.
            }
        }
        let old = object.attributes.lock
        let new = self.lock(of: version)
        if let isOn = new.legalHold, isOn != old.legalHold, isOn || !keepsEdits {
            try await put("legal-hold", LockDocument.write(legalHold: isOn))
        }
        guard var retention = new.retention, retention != old.retention else { return }
        if let present = old.retention, present.until > self.client.time.calendarTime.seconds {
            // Replication never shortens a retention at the target, or weakens its mode.
            guard retention.until >= present.until, retention.mode == .compliance || present.mode == .governance else {
                return
            }
            if retention.mode != present.mode {
                let bypass = HeaderField("x-amz-bypass-governance-retention", "true")
                do {
                    return try await put("retention", LockDocument.write(retention), headers: [bypass])
                } catch let error as RemoteError where error.problem == .sourceDenied {
                    // Changing the mode needs the permission to bypass governance. Without that permission only the end
                    // of the retention is extended.
                    retention = Retention(present.mode, until: retention.until)
                }
            }
        }
        try await put("retention", LockDocument.write(retention))
    }

    /// The parameter `versionId` that selects a remote copy; nil in a bucket without versions.
    func versionID(of replica: TargetObject) -> String? {
        self.profile.keepsVersions ? replica.object?.versionID : nil
    }

    /// Reads the tags of a remote copy; nil if the store does not support tags.
    ///
    /// The caller must not set tags after a nil result, because some stores ignore `?tagging` and would overwrite the
    /// object with the XML of the tags.
    private func tags(of replica: TargetObject) async throws -> [Tag]? {
        let response = try await self.client.request(
            .get,
            replica.name.bucket,
            replica.name.key,
            query: [("tagging", ""), ("versionId", self.versionID(of: replica))]
        )
        guard ![405, 501].contains(response.status), MetadataMark(in: response.headers) == nil else { return nil }
        do throws(RemoteError) {
            let document = try await response.content(bytesMax: 64 << 10)
            return try? TagSet.read(document: document, of: .object)
        } catch {
            guard error.refusal == .feature else { throw error }
            return nil
        }
    }

    /// The lock that a version's remote copy gets; it is empty if the target has no object lock.
    func lock(of version: Version) -> ObjectLock {
        var lock = version.lock
        if lock.retention?.until ?? 0 <= self.client.time.calendarTime.seconds {
            lock.retention = nil
        }
        return self.profile.hasObjectLock ? lock : ObjectLock()
    }

    func delete(_ replica: TargetObject, at time: HybridTime) async throws {
        let marker = Version(marker: .unstored, isNull: false, modified: time, access: ACL())
        try await self.replace(replica, by: marker) { conditions in
            try await self.write(replica.name.request(.delete).with(conditions), to: replica.name)
        }
    }

    func keys(
        of bucket: String,
        after position: ObjectKey?,
        limit: Int
    ) async throws -> (keys: [ObjectKey], isTruncated: Bool) {
        var query = RemoteQuery(includesVersions: false)
        query.after = position
        query.limit = limit
        let page = try await RemoteBucket(bucket, client: self.client).list(query, from: nil)
        let isAfter = page.keys.first.map { first in position.map { $0 < first.key } ?? true }
        guard page.isInOrder, isAfter ?? (page.next == nil) else {
            throw RemoteError(.sourceInvalid, "its list does not advance")
        }
        return (page.keys.map(\.key), page.next != nil)
    }

    func perform(_ request: RoundRequest, in bucket: String) async throws {
        let response = try await self.client.request(
            .post,
            bucket,
            query: [(RemoteCopyHeader.subresource, "")],
            headers: [HeaderField(RemoteCopyHeader.name, Base64.text(request.encoded))]
        )
        guard response.status == 204 else { throw await response.failure().error }
    }
}

extension RemoteCopyName {
    var path: String { "/\(self.bucket)/\(self.key)" }

    func request(_ method: S3Request.Method) -> S3Request { S3Request(method, self.bucket, self.key.description) }
}

extension ObjectKey {
    /// Whether this key could lead outside of the target's prefix at a store that treats keys as file paths.
    package var mayLeaveItsFolder: Bool {
        let dot = UInt8(ascii: ".")
        return self.bytes.first == UInt8(ascii: "/")
            || self.bytes.split(whereSeparator: "/\\".utf8.contains).contains {
                $0 == [dot] || $0 == [dot, dot]
            }
    }
}
