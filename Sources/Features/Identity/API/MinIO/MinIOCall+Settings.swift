import AdminAPI
import AdminCore
import Content
import Coordinator
import HTTPServer
import MetadataClient
import S3Gateway
import S3Protocol
import StoreModel

/// The commands on quotas, and on the configuration of the server.
extension MinIOCall {
    // MARK: Quotas

    func quota() async throws -> JSONValue? {
        let subject = QuotaSubject.bucket(try await self.bucket())
        let bytes = try await self.access.store.metadata.quotas().first { $0.subject == subject }?.bytes
        // Older clients read `quota`, and newer ones `size`; 0 stands for no limit.
        let size = JSONValue.integer(Int64(clamping: bytes ?? 0))
        return .object(["quota": size, "size": size, "quotatype": .text(bytes == nil ? "" : "hard")])
    }

    /// Sets or removes a bucket's limit of bytes, within that of an administrator.
    mutating func setQuota() async throws -> JSONValue? {
        let fields = try self.fields()
        var bytes: UInt64?
        for value in [fields["quota"], fields["size"]].compactMap(\.self) {
            guard case .integer(let number) = value, number >= 0 else { throw AdminError(.invalid, "invalid size") }
            if number > 0 { bytes = UInt64(number) }
        }
        try AdminError.require(["", "hard"].contains(fields["quotatype"]?.text ?? ""), "type of a quota (valid: hard)")
        guard self.access.store.metadata.clusterFormat >= .second else { throw AdminError(.olderRelease) }
        self.event.detail = bytes.map { "\($0) bytes" } ?? "no limit"
        switch try await self.access.store.metadata.delegate(bytes, of: self.bucket()) {
        case .stored: return nil
        case .limited(let bytes):
            throw AdminError(
                .conflict,
                "an administrator has limited the bucket to \(bytes) bytes: use `triolet quota` on a node"
            )
        case .tooMany: throw AdminError.tooManyQuotas
        }
    }

    private func bucket() async throws -> BucketName {
        guard let name = BucketName(self["bucket"]), try await self.access.existingBucket(name) != nil else {
            throw S3Error(.noSuchBucket)
        }
        return name
    }

    // MARK: Configuration

    /// Answers `mc admin config set`, which changes nothing: it succeeds only for webhooks that exist as given.
    ///
    /// The root key must not choose where nodes send requests.
    func confirmConfiguration() async throws -> JSONValue? {
        let webhooks = try await self.feature.webhooks()
        let lines = String(decoding: self.body, as: UTF8.self).split(whereSeparator: \.isNewline).map(Self.words)
        for words in lines where words.first?.hasPrefix("#") == false {
            let target = words[0].split(separator: ":", maxSplits: 1).map { XMLWriter.printable(String($0.prefix(64))) }
            guard target.first == "notify_webhook" else {
                let key = words.dropFirst().first?.prefix(64).prefix { $0 != "=" } ?? ""
                let variable = XMLWriter.printable("MINIO_\(target.first ?? "")_\(key)").uppercased()
                throw S3Error(
                    .notImplemented,
                    "Settings come from variables and flags. Start the node with \(variable), "
                        + "if `triolet server` reads that, or with the setting that `triolet config` lists."
                )
            }
            let name = target.dropFirst().first
            guard let webhook = webhooks[name ?? "_"], words.dropFirst().allSatisfy({ webhook.has(setting: $0) }) else {
                let suffix = name.map { "_" + $0 } ?? ""
                throw S3Error(
                    .notImplemented,
                    "Start the node with MINIO_NOTIFY_WEBHOOK_ENABLE\(suffix)=on and "
                        + "MINIO_NOTIFY_WEBHOOK_ENDPOINT\(suffix), "
                        + "or use `triolet webhook set` (--format minio): no webhook has these values."
                )
            }
        }
        return nil
    }

    /// Splits a line of the configuration at its spaces, except for those between quotation marks, which it removes.
    private static func words(in line: Substring) -> [String] {
        var words = [""]
        var quote: Character?
        for character in line {
            if character == quote {
                quote = nil
            } else if quote == nil, character == "\"" || character == "'" {
                quote = character
            } else if quote == nil, character == " " {
                words.append("")
            } else {
                words[words.count - 1].append(character)
            }
        }
        return words.filter { !$0.isEmpty }
    }

    /// Answers `mc admin service restart` without restarting: scripts send it after changes that need none here.
    func service() throws(S3Error) -> JSONValue? {
        guard self["action"] == "restart" else {
            throw .ofMinIO("admin API (service)", instead: "the service manager of each node")
        }
        return .object([
            "action": .text("restart"), "dryRun": .flag(self["dry-run"] == "true"),
            "results": .list([.object(["host": .text("triolet")])]),
        ])
    }
}

extension WebhookRecord {
    /// Whether the webhook is as one `KEY=VALUE` of MinIO's `notify_webhook` asks for.
    fileprivate func has(setting: String) -> Bool {
        let key = setting.prefix { $0 != "=" }
        let value = String(setting.dropFirst(key.count + 1))
        return switch key {
        case "endpoint": value.hasSameBytes(as: self.url)
        case "auth_token": value.hasSameBytes(as: self.token.text.revealed)
        case "enable": value == "on"
        case "queue_dir", "queue_limit", "comment": true
        default: value.isEmpty
        }
    }
}
