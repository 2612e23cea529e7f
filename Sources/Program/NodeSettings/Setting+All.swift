import ChunkClient
import ChunkStore
import CommandSupport
import Console
import Content
import Coordinator
import HTTPServer
import Maintenance
import MetadataClient
import MetadataStore
import S3Gateway
import StoreModel

extension Setting {
    /// All settings of a node, by section.
    static let all: [Setting] =
        identity + ports + console + website + tls + encryption + accounts + lifecycle + bounds + logs

    static let keys = Set(all.map(\.key))

    private static let identity = [
        Setting(
            "node.name",
            .text,
            "[the host's name]",
            "Name of the node in logs and commands, unique in the cluster."
        ),
        Setting(
            "node.data",
            .path,
            "/var/lib/triolet",
            "Directory of all durable data, on a local disk. Each node needs its own."
        ),
        Setting(
            "node.disks",
            .list,
            "[none]",
            "Directories for content, one on each data disk. With them node.data, which needs "
                + "an SSD, keeps only the metadata. A new one needs triolet disk add."
        ),
        Setting(
            "node.add_disks",
            .choice(["manual", "automatic"]),
            "manual",
            "With automatic a start adds each empty directory of node.disks. Choose it only where "
                + "a directory cannot lack its mount, as in Kubernetes."
        ),
        Setting(
            "node.disk_wait",
            .duration(.zero ... .seconds(600)),
            "30s",
            "How long a start waits for the mount of a disk that was there the last time. A later one joins, too, "
                + "but is scanned."
        ),
        Setting(
            "node.zone",
            .text,
            "default",
            "Failure domain, such as a rack or a room. Replicas are spread over zones if possible."
        ),
        Setting(
            "node.compression",
            .choice(["zstd", "deflate", "none"]),
            "zstd",
            "Codec of the content that this node receives. Nodes read every codec, so it can be "
                + "changed at any time."
        ),
        Setting(
            "node.capacity",
            .size((64 << 20)...(1 << 60)),
            "[the size of the file system, or of all node.disks]",
            "The node's share of the data is proportional to its capacity."
        ),
        Setting(
            "node.memory",
            .size(MemoryBudget.limitMin...(1 << 50)),
            "[the limit of the control group]",
            "Memory that the node may use. It lowers the defaults of s3.requests, s3.connections "
                + "and the buffers, so that overload gives 503."
        ),
    ]

    private static let ports = [
        Setting(
            "s3.listen",
            .address,
            "0.0.0.0:7330",
            "Address for S3 clients. Without a key a client gets only what is public."
        ),
        Setting(
            "s3.region",
            .text,
            S3Settings().region,
            "Region reported to clients; signatures for any region are valid. With the name of "
                + "an AWS region, AWS clients presign with signature version 2: " + "see s3.signature_v2."
        ),
        Setting(
            "s3.domains",
            .list,
            S3Settings().domains.joined(separator: ","),
            "Base domains for virtual-hosted requests, as in photos.s3.example.com."
        ),
        Setting(
            "s3.connections",
            .count(1...100_000),
            "\(HTTPLimits().connectionsMax)",
            "Most open client connections; a further one replaces the one idle for longest."
        ),
        Setting(
            "s3.connections_per_client",
            .count(1...100_000),
            "[three quarters of s3.connections]",
            "Most connections of one client address (IPv6: of one /64), except a trusted proxy."
        ),
        Setting(
            "s3.trusted_proxies",
            .list,
            "[none]",
            "Addresses or ranges (10.0.0.0/28) of load balancers, which name the client for logs, "
                + "policies and limits. No client may have one of them."
        ),
        Setting(
            "s3.proxy_header",
            .choice(TrustedProxies.Header.allCases.map(\.rawValue)),
            TrustedProxies.Header.xForwardedFor.rawValue,
            "How all of s3.trusted_proxies name the client. The other ways are ignored."
        ),
        Setting(
            "s3.requests",
            .count(1...100_000),
            "\(S3Settings().requestsMax)",
            "Most requests in progress, with up to 4 MiB of memory each; others get 503 SlowDown."
        ),
        Setting(
            "s3.drain_delay",
            .duration(.zero...(.seconds(600))),
            "0s",
            "Time after SIGTERM in which the node is not ready but still serves, and closes each "
                + "connection after its response. Longer than a load balancer needs to notice."
        ),
        Setting(
            "s3.stop_timeout",
            .duration(.seconds(1)...(.seconds(3_600))),
            DurationText.setting(HTTPLimits().stopTimeout),
            "Time after that for requests in progress; then their connections are closed."
        ),
        Setting(
            "s3.copy_limit",
            .limit(1...(1 << 50)),
            ByteSize.setting(bytes: S3Settings().copyBytesMax),
            "Largest source of one CopyObject. AWS has 5GiB; copies by reference cost the same " + "at any size."
        ),
        Setting(
            "s3.recognize_retries",
            .choice(["false", "true"]),
            "true",
            "Whether a retried write gets the answer of its first try. With false every request "
                + "is executed, whatever ids it has."
        ),
        Setting(
            "s3.signature_v2",
            .choice(["false", "true"]),
            "false",
            "Whether AWS Signature Version 2 is accepted, with which boto3 presigns for us-east-1. "
                + "With triolet server the default is true."
        ),
        Setting(
            "s3.minio_admin",
            .choice(["false", "true"]),
            "false",
            "Whether the root key may manage users, policies and keys with mc admin. "
                + "With triolet server the default is true."
        ),
        Setting(
            "s3.ignore_acls",
            .choice(["false", "true"]),
            "false",
            "Whether the ACL of a write is ignored, as by MinIO, unless the bucket's ownership enables ACLs. "
                + "With triolet server the default is true."
        ),
        Setting(
            "s3.cors_origins",
            .list,
            "[none]",
            "Origins, with * and ?, whose pages may send requests to buckets without CORS rules. "
                + "With triolet server the default is *."
        ),
        Setting(
            "s3.encrypted_disks",
            .choice(["false", "true"]),
            "false",
            "Obsolete, and ignored with a warning: SSE-S3 needs encryption.key_file."
        ),
        Setting(
            "admin.listen",
            .address,
            "127.0.0.1:7331",
            "Address for health checks, metrics and administration. Keep it on the loopback "
                + "interface unless other machines need it."
        ),
        Setting(
            "admin.token",
            .secret,
            "[generated once, in the file admin_token of node.data]",
            "Bearer token, required for every change, for keys and buckets, and for clients of other machines."
        ),
        Setting("admin.token_file", .path, "[none]", "File whose first line is the admin token."),
        Setting(
            "admin.hosts",
            .list,
            "[the host's name, and those in admin.listen and peer.advertise]",
            "Valid host names in requests to admin.listen, besides localhost and IP addresses."
        ),
        Setting(
            "peer.listen",
            .address,
            "[0.0.0.0:7332 with a cluster secret and peer.seeds or peer.advertise; else 127.0.0.1:7332]",
            "Address for other nodes. Connections are authenticated with the cluster secret."
        ),
        Setting(
            "peer.advertise",
            .address,
            "[peer.listen]",
            "Address at which other nodes reach peer.listen; required for 0.0.0.0 in a cluster."
        ),
        Setting(
            "peer.tls",
            .choice(PeerEncryption.allCases.map(\.rawValue)),
            "[off if all peers are on loopback; else required, but preferred until an upgrade from 0.2.0 is complete]",
            "Encryption between nodes; it needs no certificates. With preferred a node also "
                + "talks to nodes without it."
        ),
        Setting(
            "peer.seeds",
            .list,
            "[this node alone]",
            "Peer addresses of all nodes. The cluster forms when all of them reply."
        ),
        Setting(
            "peer.secret",
            .secret,
            "[generated for a node that is alone]",
            "Cluster secret of at least 16 characters, the same on every node."
        ),
        Setting("peer.secret_file", .path, "[none]", "File whose first line is the cluster secret."),
        Setting(
            "membership.automatic",
            .choice(["false", "true"]),
            "false",
            "Whether a new node joins, and an emptied one replaces the member of its name, without "
                + "an operator. The same on every node."
        ),
    ]

    private static let console = [
        Setting(
            "console.listen",
            .text,
            "[127.0.0.1:7333, if that port is free]",
            "Address of the web console as host:port, or none. It uses TLS if the S3 port does."
        ),
        Setting(
            "console.s3_url",
            .text,
            "[the host in the browser's address, with the port of s3.listen]",
            "Public address of S3 in share links and client settings: https://s3.example.com."
        ),
        Setting(
            "console.session_lifetime",
            .duration(.seconds(1)...ConsoleSettings.lifetimeMax),
            DurationText.setting(ConsoleSettings().sessionLifetime),
            "Time from a sign-in until the user has to sign in again."
        ),
        Setting(
            "console.token_file",
            .path,
            "[the admin token]",
            "File whose first line is the token that the console takes for the admin token."
        ),
    ]

    private static let website = [
        Setting(
            "website.listen",
            .text,
            "none",
            "Address of the web sites of buckets as host:port, or none. It shares the limits, the proxies and the "
                + "TLS of the S3 port."
        ),
        Setting(
            "website.domains",
            .list,
            "localhost",
            "Domains under which the host BUCKET.DOMAIN stands for the web site of a bucket. Use none that has cookies "
                + "of other services."
        ),
    ]

    private static let tls = [
        Setting("tls.cert", .path, "[none: S3 in the clear]", "PEM file with the certificate chain of the S3 port."),
        Setting("tls.key", .path, "[none]", "PEM file with the private key of tls.cert, not readable by all users."),
        Setting(
            "tls.reload",
            .duration(.seconds(1)...(.seconds(86_400))),
            "60s",
            "Interval at which both files are read again; new connections use the last valid pair."
        ),
    ]

    private static let encryption = [
        Setting(
            "encryption.key_file",
            .path,
            "[none]",
            "File with the cluster keys, the same on every node, outside node.data. It is read "
                + "again while the node runs. Without it encrypted objects are lost."
        ),
        Setting(
            "encryption.static_key",
            .secret,
            "[none]",
            "One key instead of encryption.key_file, as NAME:BASE64 of 32 bytes, like "
                + "MINIO_KMS_SECRET_KEY. A rotation needs the file."
        ),
        Setting(
            "encryption.all",
            .choice(["false", "true"]),
            "false",
            "Whether new objects are encrypted even if neither request nor bucket asks for it. "
                + "The same on every node."
        ),
        Setting(
            "encryption.customer_keys_without_tls",
            .choice(["false", "true"]),
            "false",
            "Whether keys of SSE-C are accepted without TLS, as behind a proxy that ends it."
        ),
    ]

    private static let accounts = [
        Setting(
            "root.access_key",
            .text,
            "[generated once for a node that is alone]",
            "Access key id of the root user, who has all permissions; the same on every node."
        ),
        Setting("root.secret_key", .secret, "[generated once]", "Secret access key of the root user."),
        Setting("root.secret_key_file", .path, "[none]", "File whose first line is the secret access key."),
        Setting(
            "users.file",
            .path,
            "[none]",
            "File with further users and their access keys, the same on every node."
        ),
        Setting("buckets", .list, "[none]", "Buckets created at start if they do not exist. S3_BUCKET is an alias."),
        Setting(
            "code",
            .choice(["none", "4+2"]),
            "none",
            "An erasure code that the node enables as the default of the cluster, unless it is "
                + "enabled already. It needs three nodes."
        ),
    ]

    private static let lifecycle = [
        Setting(
            "lifecycle.day",
            .duration(.seconds(1)...(.seconds(86_400))),
            DurationText.setting(CoordinatorSettings().maintenance.lifecycleDay),
            "Length of a day in lifecycle rules; shorter only for tests. The same on every node."
        )
    ]

    private static let bounds = [
        Setting(
            "tuning.upload_memory",
            .size((16 << 20)...(16 << 30)),
            ByteSize.setting(bytes: UInt64(CoordinatorSettings().chunks.uploadBytes)),
            "Memory for the content of all uploads. Increase it for many clients and slow nodes."
        ),
        Setting(
            "tuning.parity_memory",
            .size((16 << 20)...(16 << 30)),
            ByteSize.setting(bytes: UInt64(CoordinatorSettings().chunks.parityBytes)),
            "Memory for the parity of coded uploads; each large one takes 8MiB while its client "
                + "sends. Increase it for many slow clients."
        ),
        Setting(
            "tuning.row_cache",
            .size((4 << 20)...(1 << 40)),
            ByteSize.setting(bytes: UInt64(RocksSettings().blockCacheBytes)),
            "Block cache of the metadata store. Increase it if many objects are read at random."
        ),
        Setting(
            "tuning.record_versions",
            .count(8...512),
            "\(CoordinatorSettings().maintenance.compaction.versions)",
            "Versions of a key above which old ones are archived. More make each write larger."
        ),
        Setting(
            "tuning.parallel_chunks",
            .count(1...16),
            "\(CoordinatorSettings().chunks.parallelChunks)",
            "Parallel chunk transfers of one request. Increase it for networks with high latency."
        ),
        Setting(
            "tuning.parallel_pulls",
            .count(1...64),
            "\(CoordinatorSettings().chunks.parallelPulls)",
            "Parallel chunk transfers of one independent copy, and the least of repair."
        ),
        Setting(
            "tuning.register_timeout",
            .duration(.milliseconds(50)...(.seconds(60))),
            DurationText.setting(CoordinatorSettings().metadata.registerTimeout),
            "Timeout of one metadata request to a replica. Several times the slowest disk sync."
        ),
        Setting(
            "tuning.chunk_timeout",
            .duration(.milliseconds(500)...(.seconds(300))),
            DurationText.setting(CoordinatorSettings().chunks.chunkTimeout),
            "Timeout of the transfer of one chunk (4 MiB) to or from a replica."
        ),
        Setting(
            "tuning.change_deadline",
            .duration(.seconds(1)...(.seconds(300))),
            DurationText.setting(CoordinatorSettings().metadata.changeDeadline),
            "Deadline of a contended metadata change (then 503 SlowDown). Below the clients' " + "timeout."
        ),
        Setting(
            "tuning.release_grace",
            .duration(.seconds(1)...(.seconds(86_400))),
            DurationText.setting(CoordinatorSettings().maintenance.releaseGrace),
            "Time before deleted content is removed, for reads in progress. Long downloads keep "
                + "their content anyway."
        ),
        Setting(
            "tuning.collection_interval",
            .duration(.seconds(1)...(.seconds(3_600))),
            DurationText.setting(CoordinatorSettings().maintenance.collectionInterval),
            "Interval of garbage collection, which removes deleted content."
        ),
        Setting(
            "tuning.orphan_interval",
            .duration(.seconds(1)...(.seconds(86_400))),
            DurationText.setting(CoordinatorSettings().maintenance.orphanSearchInterval),
            "Interval between batches of the search for orphans: data that crashed operations " + "left."
        ),
        Setting(
            "tuning.orphan_rows",
            .count(1...1_000),
            "\(CoordinatorSettings().maintenance.orphanSearchRows)",
            "Manifests in a batch. More find orphans sooner and cost more reads."
        ),
        Setting(
            "tuning.orphan_age",
            .duration(.seconds(1)...(.seconds(2_592_000))),
            DurationText.setting(CoordinatorSettings().maintenance.orphanAge),
            "Minimum age of an orphan. Longer than any operation."
        ),
        Setting(
            "tuning.repair_interval",
            .duration(.seconds(10)...(.seconds(7 * 86_400))),
            DurationText.setting(CoordinatorSettings().maintenance.repairInterval),
            "Interval of repair rounds, which restore missing replicas of chunks; another "
                + "follows each node's return."
        ),
        Setting(
            "tuning.scrub_period",
            .duration(.seconds(60)...(.seconds(365 * 86_400))),
            DurationText.setting(CoordinatorSettings().maintenance.chunkScrubPeriod),
            "Time in which each node verifies all its chunks. Shorter costs more disk reads."
        ),
        Setting(
            "tuning.disk_reserve",
            .size((16 << 20)...(1 << 50)),
            ByteSize.setting(bytes: ChunkStoreSettings().reserveBytes),
            "Free disk space that is kept for deletions; with less, writes get 503. A ballast file "
                + "takes half as much again, at most 128MiB."
        ),
    ]

    private static let logs = [
        Setting(
            "log.level",
            .choice(["trace", "debug", "info", "warning", "error", "critical"]),
            "info",
            "Lowest level that is logged."
        ),
        Setting(
            "log.format",
            .choice(["auto", "json", "console"]),
            "auto",
            "json for log collectors, console for people; auto selects console on a terminal."
        ),
        Setting(
            "log.audit_file",
            .text,
            "[standard error]",
            "File to which the audit log is appended. It can be renamed or removed at any time."
        ),
    ]
}
