// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "triolet",
    products: [.executable(name: "triolet", targets: ["triolet"])],
    traits: [.trait(name: "OptimizedCore", description: "The build of cluster/demo and cluster/test.")],
    dependencies: [
        .package(url: "https://github.com/apple/swift-nio", exact: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-ssl", exact: "2.37.6"),
        .package(url: "https://github.com/apple/swift-log", exact: "1.16.2"),
        .package(url: "https://github.com/apple/swift-metrics", exact: "2.13.0"),
        .package(url: "https://github.com/apple/swift-argument-parser", exact: "1.8.2"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", exact: "2.13.0"),
        .package(url: "https://github.com/swift-server/async-http-client", exact: "1.37.0"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", exact: "0.2.0"),
        // The packages above need these. The program names them, too, so that SwiftPM takes one version of each, and
        // two builds of one commit are equal.
        .package(url: "https://github.com/apple/swift-async-algorithms", exact: "1.1.4"),
        .package(url: "https://github.com/apple/swift-atomics", exact: "1.3.0"),
        .package(url: "https://github.com/apple/swift-collections", exact: "1.6.0"),
        .package(url: "https://github.com/apple/swift-numerics", exact: "1.1.1"),
        .package(url: "https://github.com/apple/swift-algorithms", exact: "1.2.1"),
        .package(url: "https://github.com/apple/swift-distributed-tracing", exact: "1.7.3"),
        .package(url: "https://github.com/apple/swift-nio-extras", exact: "1.35.2"),
        .package(url: "https://github.com/apple/swift-nio-http2", exact: "1.46.0"),
        .package(url: "https://github.com/apple/swift-service-context", exact: "1.5.1"),
        .package(url: "https://github.com/apple/swift-system", exact: "1.8.1"),
        .package(url: "https://github.com/apple/swift-configuration", exact: "1.4.0", traits: []),
    ],
    targets: [
        // MARK: Core
        // Rules that take values and return values, without any other package.
        .target(name: "StoreModel", path: "Sources/Core/StoreModel"),
        .target(name: "Placement", dependencies: ["StoreModel"], path: "Sources/Core/Placement"),
        .target(name: "Register", dependencies: ["StoreModel"], path: "Sources/Core/Register"),
        .target(name: "Content", dependencies: ["Register", "StoreModel"], path: "Sources/Core/Content"),
        .testTarget(
            name: "StoreModelTests",
            dependencies: ["StoreModel", "TestSupport"],
            path: "Tests/Core/StoreModelTests"
        ),
        .testTarget(
            name: "PlacementTests",
            dependencies: ["Placement", "StoreModel", "TestSupport"],
            path: "Tests/Core/PlacementTests"
        ),
        .testTarget(
            name: "RegisterTests",
            dependencies: ["Register", "StoreModel", "TestSupport"],
            path: "Tests/Core/RegisterTests"
        ),
        .testTarget(
            name: "ContentTests",
            dependencies: ["Content", "Register", "StoreModel", "TestSupport"],
            path: "Tests/Core/ContentTests"
        ),

        // MARK: Base
        // The environment of simulated code, its production implementation, and encodings.
        .target(
            name: "Runtime",
            dependencies: ["StoreModel", .nioCore, .logging, .metrics],
            path: "Sources/Base/Runtime"
        ),
        .target(
            name: "Platform",
            dependencies: ["CPlatform", "Runtime", .nioCore, .nioPosix],
            path: "Sources/Base/Platform"
        ),
        .target(
            name: "Wire",
            dependencies: [
                "CChecksum", "CErasure", "CLibdeflate", "CPlanes", "CZstd", "Cryptography", "StoreModel", .nioCore,
            ],
            path: "Sources/Base/Wire"
        ),
        .target(
            name: "Cryptography",
            dependencies: ["CArgon2", "CLibcrypto", "CXxhash"],
            path: "Sources/Base/Cryptography"
        ),
        .target(
            name: "Encryption",
            dependencies: ["Cryptography", "Runtime", "StoreModel", "Wire", .nioCore],
            path: "Sources/Base/Encryption"
        ),
        .testTarget(name: "RuntimeTests", dependencies: ["Runtime", .logging], path: "Tests/Base/RuntimeTests"),
        .testTarget(
            name: "PlatformTests",
            dependencies: ["EventLoopSupport", "Platform", "Runtime", "TestSupport", .nioCore, .nioPosix],
            path: "Tests/Base/PlatformTests"
        ),
        .testTarget(
            name: "WireTests",
            dependencies: ["CZlib", "StoreModel", "TestSupport", "Wire", .nioCore],
            path: "Tests/Base/WireTests"
        ),
        .testTarget(
            name: "CryptographyTests",
            dependencies: ["Cryptography", "StoreModel"],
            path: "Tests/Base/CryptographyTests"
        ),

        // MARK: Peer
        // Messages between nodes, and their connections.
        .target(
            name: "PeerProtocol",
            dependencies: ["Placement", "Register", "Runtime", "StoreModel", "Wire", .nioCore],
            path: "Sources/Peer/PeerProtocol"
        ),
        .target(
            name: "Peering",
            dependencies: [
                "Cryptography", "Platform", "Runtime", "StoreModel", "Wire", .nioCore, .nioPosix, .logging, .metrics,
            ],
            path: "Sources/Peer/Peering"
        ),
        .target(
            name: "PeerCertificates",
            dependencies: ["Cryptography", "Peering", .nioCore, .nioSSL],
            path: "Sources/Peer/PeerCertificates"
        ),
        .testTarget(
            name: "PeerProtocolTests",
            dependencies: ["PeerProtocol", "Register", "Runtime", "StoreModel", "TestSupport", "Wire", .nioCore],
            path: "Tests/Peer/PeerProtocolTests"
        ),
        .testTarget(
            name: "PeeringTests",
            dependencies: [
                "EventLoopSupport", "PeerCertificates", "Peering", "Runtime", "StoreModel", "TestSupport", "Wire",
                .nioCore, .nioPosix, .nioSSL, .nioEmbedded, .logging,
            ],
            path: "Tests/Peer/PeeringTests"
        ),

        // MARK: Storage
        // The disks of one node.
        .target(
            name: "ChunkStore",
            dependencies: ["Runtime", "StoreModel", "Wire", .nioCore, .logging],
            path: "Sources/Storage/ChunkStore"
        ),
        .target(
            name: "MetadataStore",
            dependencies: [
                "CRocksDB", "CRocksReads", "Encryption", "Register", "Runtime", "StoreModel", "Wire", .nioPosix,
                .logging,
            ],
            path: "Sources/Storage/MetadataStore"
        ),
        .target(
            name: "StorageNode",
            dependencies: [
                "ChunkStore", "Cryptography", "MetadataStore", "PeerProtocol", "Placement", "Register", "Runtime",
                "StoreModel", "Wire", .nioCore, .logging, .metrics,
            ],
            path: "Sources/Storage/StorageNode"
        ),
        .testTarget(
            name: "ChunkStoreTests",
            dependencies: [
                "ChunkStore", "MetadataStore", "Platform", "Runtime", "SimulatedRuntime", "StoreModel", "TestSupport",
                "Wire", .nioCore,
            ],
            path: "Tests/Storage/ChunkStoreTests"
        ),
        .testTarget(
            name: "MetadataStoreTests",
            dependencies: [
                "Encryption", "MetadataStore", "Register", "Runtime", "SimulatedRuntime", "StoreModel", "TestSupport",
                "Wire",
            ],
            path: "Tests/Storage/MetadataStoreTests"
        ),
        .testTarget(
            name: "StorageNodeTests",
            dependencies: [
                "ChunkStore", "Cryptography", "PeerProtocol", "Placement", "Register", "Runtime", "SimulatedRuntime",
                "StorageNode", "StoreModel", "TestSupport", "Wire", .nioCore, .logging,
            ],
            path: "Tests/Storage/StorageNodeTests"
        ),

        // MARK: Cluster
        // A coordinator: from the API that the gateway calls down to the nodes.
        .target(
            name: "ObjectStore",
            dependencies: ["Encryption", "StoreModel", .nioCore],
            path: "Sources/Cluster/ObjectStore"
        ),
        .target(
            name: "MetadataClient",
            dependencies: [
                "Content", "Encryption", "ObjectStore", "PeerProtocol", "Placement", "Register", "Runtime",
                "StoreModel", .logging, .metrics,
            ],
            path: "Sources/Cluster/MetadataClient"
        ),
        .target(
            name: "ChunkClient",
            dependencies: [
                "Cryptography", "Encryption", "ObjectStore", "PeerProtocol", "Placement", "Runtime", "StoreModel",
                "Wire", .nioCore, .logging, .metrics,
            ],
            path: "Sources/Cluster/ChunkClient"
        ),
        .target(
            name: "Manifests",
            dependencies: [
                "ChunkClient", "Content", "MetadataClient", "ObjectStore", "PeerProtocol", "Placement", "Register",
                "Runtime", "StoreModel", .logging, .metrics,
            ],
            path: "Sources/Cluster/Manifests"
        ),
        .target(
            name: "Maintenance",
            dependencies: [
                "ChunkClient", "Content", "Encryption", "Manifests", "MetadataClient", "ObjectStore", "PeerProtocol",
                "Placement", "Register", "Runtime", "StoreModel", .logging, .metrics,
            ],
            path: "Sources/Cluster/Maintenance"
        ),
        .target(
            name: "Membership",
            dependencies: [
                "ChunkClient", "Content", "Maintenance", "Manifests", "MetadataClient", "ObjectStore", "PeerProtocol",
                "Placement", "Register", "Runtime", "StoreModel", .logging,
            ],
            path: "Sources/Cluster/Membership"
        ),
        .target(
            name: "Coordinator",
            dependencies: [
                "ChunkClient", "Content", "Cryptography", "Encryption", "Maintenance", "Manifests", "Membership",
                "MetadataClient", "ObjectStore", "PeerProtocol", "Placement", "Register", "Runtime", "StoreModel",
                "Wire", .nioCore, .logging, .metrics,
            ],
            path: "Sources/Cluster/Coordinator"
        ),
        .target(
            name: "Salvage",
            dependencies: [
                "ChunkClient", "ChunkStore", "Content", "Coordinator", "Encryption", "Membership", "MetadataClient",
                "MetadataStore", "ObjectStore", "Placement", "Runtime", "StoreModel", "Wire", .nioCore,
            ],
            path: "Sources/Cluster/Salvage"
        ),
        .testTarget(
            name: "CoordinatorTests",
            dependencies: [
                "ChunkClient", "ChunkStore", "ClusterSupport", "Content", "Coordinator", "Cryptography", "Encryption",
                "Jobs", "Maintenance", "Manifests", "Membership", "MetadataClient", "MetadataStore", "Node",
                "ObjectStore", "PeerProtocol", "Placement", "Register", "Runtime", "Salvage", "SimulatedRuntime",
                "Simulation", "Snapshots", "StorageNode", "StoreModel", "TestSupport", "Wire", .nioCore, .logging,
            ],
            path: "Tests/Cluster/CoordinatorTests"
        ),

        // MARK: API
        // What users meet.
        .target(
            name: "HTTPServer",
            dependencies: ["Platform", "Runtime", "StoreModel", .nioCore, .nioPosix, .nioHTTP1, .logging, .lifecycle],
            path: "Sources/API/HTTPServer"
        ),
        .target(name: "S3Protocol", dependencies: ["Cryptography", "StoreModel"], path: "Sources/API/S3Protocol"),
        .target(
            name: "AccessPolicy",
            dependencies: ["Platform", "S3Protocol", "StoreModel"],
            path: "Sources/API/AccessPolicy"
        ),
        .target(
            name: "S3Gateway",
            dependencies: [
                "AccessPolicy", "Cryptography", "Encryption", "HTTPServer", "ObjectStore", "Runtime", "S3Protocol",
                "StoreModel", "Wire", .nioCore, .nioHTTP1, .logging, .metrics, .lifecycle,
            ],
            path: "Sources/API/S3Gateway"
        ),
        .target(
            name: "AdminAPI",
            dependencies: [
                "Cryptography", "HTTPServer", "ObjectStore", "Runtime", "S3Protocol", "StoreModel", .nioCore, .nioHTTP1,
                .logging, .coreMetrics, .lifecycle,
            ],
            path: "Sources/API/AdminAPI"
        ),
        .target(
            name: "Console",
            dependencies: [
                "AdminAPI", "CConsoleFiles", "Cryptography", "HTTPServer", "ObjectStore", "Runtime", "S3Gateway",
                "S3Protocol", "StoreModel", .nioCore, .nioHTTP1, .logging, .lifecycle,
            ],
            path: "Sources/API/Console",
            exclude: ["Web"]
        ),
        .target(
            name: "OutgoingHTTP",
            dependencies: ["Platform", .httpClient, .nioCore, .nioPosix, .nioHTTP1, .nioSSL]
                + Target.Dependency.ofHTTPClient,
            path: "Sources/API/OutgoingHTTP"
        ),
        .target(
            name: "S3Client",
            dependencies: [
                "Cryptography", "Encryption", "ObjectStore", "OutgoingHTTP", "Runtime", "S3Protocol", "StoreModel",
                "Wire", .nioCore, .nioHTTP1,
            ],
            path: "Sources/API/S3Client"
        ),
        .target(
            name: "CommandSupport",
            dependencies: [
                "AdminAPI", "OutgoingHTTP", "Platform", "Runtime", "S3Client", "S3Protocol", "StoreModel", .arguments,
                .nioCore,
                .nioHTTP1, .nioPosix,
            ],
            path: "Sources/API/CommandSupport"
        ),
        .target(
            name: "AdminCore",
            dependencies: [
                "AccessPolicy", "AdminAPI", "CommandSupport", "Content", "Coordinator", "Cryptography", "Encryption",
                "HTTPServer", "MetadataClient", "ObjectStore", "Runtime", "S3Gateway", "S3Protocol", "StoreModel",
            ],
            path: "Sources/API/AdminCore"
        ),
        .testTarget(
            name: "S3ProtocolTests",
            dependencies: ["Cryptography", "S3Protocol", "StoreModel", "TestSupport"],
            path: "Tests/API/S3ProtocolTests"
        ),
        .testTarget(
            name: "S3GatewayTests",
            dependencies: [
                "AccessPolicy", "CChecksum", "Cryptography", "Encryption", "EnvironmentSupport", "HTTPServer",
                "ObjectStore", "Platform", "Runtime", "S3Gateway", "S3Protocol", "StoreModel", "TestSupport", .nioCore,
                .nioPosix, .nioHTTP1, .nioSSL, .nioEmbedded, .logging, .lifecycle,
            ],
            path: "Tests/API/S3GatewayTests"
        ),
        .testTarget(
            name: "AdminAPITests",
            dependencies: [
                "AdminAPI", "HTTPServer", "OutgoingHTTP", "Platform", "TestSupport", .nioCore, .nioPosix, .nioHTTP1,
                .logging, .coreMetrics,
            ],
            path: "Tests/API/AdminAPITests"
        ),
        .testTarget(
            name: "S3ClientTests",
            dependencies: [
                "EnvironmentSupport", "ObjectStore", "OutgoingHTTP", "S3Client", "S3Protocol", "StoreModel", .nioCore,
            ],
            path: "Tests/API/S3ClientTests"
        ),

        // MARK: Features
        // What stands on the store. An engine runs in the simulation; an API has operations, endpoints and commands.
        .target(
            name: "Jobs",
            dependencies: [
                "ChunkClient", "Content", "Coordinator", "Manifests", "MetadataClient", "ObjectStore", "PeerProtocol",
                "Placement", "Register", "Runtime", "StoreModel", .logging,
            ],
            path: "Sources/Features/Jobs/Engine"
        ),
        .target(
            name: "JobsAPI",
            dependencies: [
                "AccessPolicy", "AdminAPI", "AdminCore", "CommandSupport", "Coordinator", "Cryptography", "Jobs",
                "ObjectStore", "Runtime", "S3Client", "S3Gateway", "S3Protocol", "StoreModel", .arguments, .nioCore,
                .nioHTTP1,
            ],
            path: "Sources/Features/Jobs/API"
        ),
        .target(
            name: "Snapshots",
            dependencies: [
                "Content", "Coordinator", "Encryption", "Jobs", "Maintenance", "MetadataClient", "ObjectStore",
                "PeerProtocol", "Placement", "Runtime", "StoreModel", .logging, .metrics,
            ],
            path: "Sources/Features/Snapshots/Engine"
        ),
        .target(
            name: "SnapshotsAPI",
            dependencies: [
                "AccessPolicy", "AdminAPI", "AdminCore", "CommandSupport", "Coordinator", "HTTPServer", "Jobs",
                "JobsAPI", "MetadataClient", "ObjectStore", "Runtime", "S3Gateway", "S3Protocol", "Snapshots",
                "StoreModel", .arguments, .nioHTTP1,
            ],
            path: "Sources/Features/Snapshots/API"
        ),
        .target(
            name: "Websites",
            dependencies: [
                "Content", "Coordinator", "MetadataClient", "ObjectStore", "Runtime", "Snapshots", "StoreModel",
            ],
            path: "Sources/Features/Websites/Engine"
        ),
        .target(
            name: "WebsitesAPI",
            dependencies: [
                "AccessPolicy", "AdminAPI", "AdminCore", "CommandSupport", "Coordinator", "Encryption", "HTTPServer",
                "MetadataClient",
                "ObjectStore", "Runtime", "S3Gateway", "S3Protocol", "StoreModel", "Websites", .arguments,
                .nioCore, .nioHTTP1,
            ],
            path: "Sources/Features/Websites/API"
        ),
        .target(
            name: "RemotesAPI",
            dependencies: [
                "AdminAPI", "AdminCore", "CommandSupport", "Coordinator", "MetadataClient", "ObjectStore",
                "OutgoingHTTP", "S3Client", "StoreModel", .arguments, .nioHTTP1,
            ],
            path: "Sources/Features/Remotes/API"
        ),
        .target(
            name: "Import",
            dependencies: [
                "ChunkClient", "Content", "Coordinator", "Encryption", "Jobs", "Maintenance", "Manifests",
                "MetadataClient", "ObjectStore", "PeerProtocol", "Placement", "Register", "Runtime", "StoreModel",
                .logging, .metrics, .nioCore,
            ],
            path: "Sources/Features/Import/Engine"
        ),
        .target(
            name: "ImportAPI",
            dependencies: [
                "AccessPolicy", "AdminAPI", "AdminCore", "CLibdeflate", "CommandSupport", "Coordinator", "Encryption",
                "IdentityAPI", "Import", "Jobs", "MetadataClient", "ObjectStore", "OutgoingHTTP", "Placement",
                "Platform", "RemotesAPI", "Runtime", "S3Client", "S3Gateway", "S3Protocol", "StoreModel", .arguments,
                .nioHTTP1,
            ],
            path: "Sources/Features/Import/API"
        ),
        .target(
            name: "Events",
            dependencies: [
                "Content", "Encryption", "MetadataClient", "ObjectStore", "PeerProtocol", "Placement", "Register",
                "Runtime", "StoreModel", .logging, .metrics,
            ],
            path: "Sources/Features/Events/Engine"
        ),
        .target(
            name: "EventsAPI",
            dependencies: [
                "AccessPolicy", "AdminAPI", "AdminCore", "CommandSupport", "Coordinator", "Cryptography", "Encryption",
                "Events", "HTTPServer", "MetadataClient", "ObjectStore", "OutgoingHTTP", "Runtime", "S3Gateway",
                "S3Protocol", "StoreModel", .arguments, .nioCore, .nioHTTP1,
            ],
            path: "Sources/Features/Events/API"
        ),
        .target(
            name: "Replication",
            dependencies: [
                "Content", "Coordinator", "Jobs", "Manifests", "MetadataClient", "ObjectStore", "PeerProtocol",
                "Placement", "Register", "Runtime", "Snapshots", "StoreModel", .logging, .metrics, .nioCore,
            ],
            path: "Sources/Features/Replication/Engine"
        ),
        .target(
            name: "ReplicationAPI",
            dependencies: [
                "AdminAPI", "AdminCore", "CommandSupport", "Coordinator", "Cryptography", "Encryption", "HTTPServer",
                "ImportAPI", "MetadataClient", "ObjectStore", "PeerProtocol", "RemotesAPI", "Replication", "Runtime",
                "S3Client", "S3Gateway", "S3Protocol", "SnapshotsAPI", "StoreModel", .arguments, .nioCore, .nioHTTP1,
            ],
            path: "Sources/Features/Replication/API"
        ),
        .target(
            name: "IdentityAPI",
            dependencies: [
                "AccessPolicy", "AdminAPI", "AdminCore", "CommandSupport", "Console", "Content", "Coordinator",
                "Cryptography", "HTTPServer", "MetadataClient", "ObjectStore", "OutgoingHTTP", "Platform", "Runtime",
                "S3Gateway", "S3Protocol", "StoreModel", .arguments, .nioCore, .nioHTTP1,
            ],
            path: "Sources/Features/Identity/API"
        ),
        .testTarget(
            name: "FeatureTests",
            dependencies: [
                "ChunkStore", "ClusterSupport", "Content", "Coordinator", "Encryption", "Events", "Import", "Jobs",
                "Maintenance", "Manifests", "Membership", "MetadataClient", "Node", "ObjectStore", "PeerProtocol",
                "Register", "Replication", "Runtime", "SimulatedRuntime", "Simulation", "Snapshots", "StorageNode",
                "StoreModel", "TestSupport", "Websites", .nioCore,
            ],
            path: "Tests/Features/FeatureTests"
        ),
        .testTarget(
            name: "FeatureAPITests",
            dependencies: [
                "AdminAPI", "EnvironmentSupport", "EventsAPI", "IdentityAPI", "ImportAPI", "OutgoingHTTP",
                "ReplicationAPI", "Runtime", "S3Gateway", "S3Protocol", "StoreModel", "WebsitesAPI",
            ],
            path: "Tests/Features/FeatureAPITests"
        ),

        // MARK: Program
        // The composition of a node, and the executable.
        .target(
            name: "NodeSettings",
            dependencies: [
                "AdminAPI", "CYAML", "ChunkClient", "ChunkStore", "CommandSupport", "Console", "Content", "Coordinator",
                "Cryptography", "Encryption", "HTTPServer", "Maintenance", "Membership", "MetadataClient",
                "MetadataStore", "Platform", "S3Gateway", "StoreModel", "Wire", .logging,
            ],
            path: "Sources/Program/NodeSettings"
        ),
        .target(
            name: "Node",
            dependencies: [
                "Coordinator", "Events", "Import", "Jobs", "Maintenance", "Membership", "MetadataClient", "ObjectStore",
                "PeerProtocol", "Placement", "Replication", "Runtime", "Snapshots", "StorageNode", "StoreModel",
                "Websites", .logging,
            ],
            path: "Sources/Program/Node"
        ),
        .target(
            name: "Administration",
            dependencies: [
                "AccessPolicy", "AdminAPI", "AdminCore", "ChunkStore", "CommandSupport", "Console", "Content",
                "Coordinator",
                "Cryptography", "Encryption", "Events", "EventsAPI", "HTTPServer", "IdentityAPI", "ImportAPI", "Jobs",
                "JobsAPI", "Maintenance", "Membership", "MetadataClient", "Node", "NodeSettings", "ObjectStore",
                "PeerProtocol", "Placement", "Platform", "RemotesAPI", "Replication", "ReplicationAPI", "Runtime",
                "S3Client", "S3Gateway", "S3Protocol", "SnapshotsAPI", "StorageNode", "StoreModel", "WebsitesAPI",
                .nioHTTP1, .logging,
                .metrics,
            ],
            path: "Sources/Program/Administration"
        ),
        .target(
            name: "NodeProcess",
            dependencies: [
                "AdminAPI", "Administration", "ChunkStore", "CommandSupport", "Console", "Coordinator", "Encryption",
                "Events", "EventsAPI", "HTTPServer", "IdentityAPI", "JobsAPI", "MetadataClient", "MetadataStore",
                "Node", "NodeSettings", "ObjectStore", "PeerCertificates", "PeerProtocol", "Peering", "Placement",
                "Platform", "RemotesAPI", "Runtime", "S3Client", "S3Gateway", "S3Protocol", "StorageNode", "StoreModel",
                .nioCore, .nioPosix, .nioSSL, .logging, .metrics, .lifecycle, .unixSignals,
            ],
            path: "Sources/Program/NodeProcess"
        ),
        .target(
            name: "LoadGenerator",
            dependencies: ["Cryptography", "Platform", "S3Protocol", "StoreModel", "Wire", .histogram],
            path: "Sources/Program/LoadGenerator"
        ),
        .executableTarget(
            name: "triolet",
            dependencies: [
                "AdminAPI", "AdminCore", "Administration", "ChunkStore", "CommandSupport", "Console", "Coordinator",
                "Cryptography", "Encryption", "EventsAPI", "IdentityAPI", "ImportAPI", "JobsAPI", "LoadGenerator",
                "MetadataClient", "MetadataStore", "Node", "NodeProcess", "NodeSettings", "ObjectStore", "OutgoingHTTP",
                "Platform", "RemotesAPI", "ReplicationAPI", "Runtime", "S3Client", "S3Gateway", "S3Protocol", "Salvage",
                "SnapshotsAPI", "StorageNode", "StoreModel", "WebsitesAPI", "Wire", .nioCore, .nioHTTP1, .logging,
                .unixSignals,
                .arguments,
            ],
            path: "Sources/Program/triolet",
            linkerSettings: [.staticRuntime]
        ),
        .testTarget(
            name: "LoadGeneratorTests",
            dependencies: ["LoadGenerator", "S3Protocol", "TestSupport", "Wire", .nioCore, .nioPosix, .nioHTTP1],
            path: "Tests/Program/LoadGeneratorTests"
        ),
        .testTarget(
            name: "TrioletTests",
            dependencies: [
                "AdminAPI", "AdminCore", "Administration", "CommandSupport", "Coordinator", "LoadGenerator",
                "Maintenance", "NodeProcess", "NodeSettings", "Placement", "Runtime", "S3Gateway", "S3Protocol",
                "StoreModel", "TestSupport", "triolet", .nioCore, .nioHTTP1, .logging, .arguments,
            ],
            path: "Tests/Program/TrioletTests"
        ),

        // MARK: Simulation
        // The proof; never shipped.
        .target(
            name: "SimulatedRuntime",
            dependencies: ["Runtime", "StoreModel", .nioCore],
            path: "Sources/Simulation/SimulatedRuntime"
        ),
        .target(
            name: "Simulation",
            dependencies: [
                "ChunkClient", "ChunkStore", "Content", "Coordinator", "Cryptography", "Encryption", "Events", "Import",
                "Jobs", "Maintenance", "Manifests", "Membership", "MetadataClient", "MetadataStore", "Node",
                "ObjectStore", "PeerProtocol", "Placement", "Register", "Replication", "Runtime", "SimulatedRuntime",
                "Snapshots", "StorageNode", "StoreModel", "Wire", .nioCore, .logging,
            ],
            path: "Sources/Simulation/Simulation"
        ),
        .executableTarget(
            name: "triolet-sim",
            dependencies: ["Placement", "Runtime", "Simulation", .arguments],
            path: "Sources/Simulation/triolet-sim"
        ),
        .testTarget(
            name: "SimulatedRuntimeTests",
            dependencies: ["Runtime", "SimulatedRuntime", "StoreModel", .nioCore, .logging],
            path: "Tests/Simulation/SimulatedRuntimeTests"
        ),
        .testTarget(
            name: "SimulationTests",
            dependencies: ["Runtime", "SimulatedRuntime", "Simulation", "TestSupport"],
            path: "Tests/Simulation/SimulationTests"
        ),

        // MARK: C
        // C code, and the libraries of the system.
        .target(
            name: "CChecksum",
            path: "Sources/C/CChecksum",
            cSettings: [.unsafeFlags(["-O2"], .when(traits: ["OptimizedCore"]))],
            linkerSettings: [.linkedLibrary("isal")]
        ),
        .target(name: "CConsoleFiles", path: "Sources/C/CConsoleFiles"),
        .target(name: "CErasure", path: "Sources/C/CErasure", linkerSettings: [.linkedLibrary("isal")]),
        .target(
            name: "CPlanes",
            path: "Sources/C/CPlanes",
            cSettings: [.unsafeFlags(["-O2"], .when(traits: ["OptimizedCore"]))]
        ),
        .target(name: "CPlatform", path: "Sources/C/CPlatform"),
        .target(name: "CRocksReads", path: "Sources/C/CRocksReads", linkerSettings: LinkerSetting.rocksDB),
        .systemLibrary(name: "CZlib", path: "Sources/C/CZlib", pkgConfig: "zlib", providers: [.apt(["libz-dev"])]),
        .systemLibrary(
            name: "CLibcrypto",
            path: "Sources/C/CLibcrypto",
            pkgConfig: "libcrypto",
            providers: [.apt(["libssl-dev"])]
        ),
        .systemLibrary(
            name: "CYAML",
            path: "Sources/C/CYAML",
            pkgConfig: "yaml-0.1",
            providers: [.apt(["libyaml-dev"])]
        ),
        .systemLibrary(
            name: "CXxhash",
            path: "Sources/C/CXxhash",
            pkgConfig: "libxxhash",
            providers: [.apt(["libxxhash-dev"])]
        ),
        .systemLibrary(name: "CArgon2", path: "Sources/C/CArgon2", providers: [.apt(["libargon2-dev"])]),
        .systemLibrary(name: "CZstd", path: "Sources/C/CZstd", providers: [.apt(["libzstd-dev"])]),
        .systemLibrary(name: "CLibdeflate", path: "Sources/C/CLibdeflate", providers: [.apt(["libdeflate-dev"])]),
        .systemLibrary(name: "CRocksDB", path: "Sources/C/CRocksDB", providers: [.apt(["librocksdb-dev"])]),

        // MARK: Tests across layers
        .testTarget(
            name: "ClusterSupport",
            dependencies: [
                "ChunkClient", "ChunkStore", "Coordinator", "Cryptography", "Encryption", "Jobs", "Maintenance",
                "Membership", "MetadataClient", "MetadataStore", "Node", "ObjectStore", "PeerProtocol", "Placement",
                "Register", "Runtime", "SimulatedRuntime", "Simulation", "Snapshots", "StorageNode", "StoreModel",
                "Wire", .logging, .nioCore,
            ],
            path: "Tests/Support/ClusterSupport"
        ),
        .testTarget(name: "EnvironmentSupport", dependencies: ["Runtime"], path: "Tests/Support/EnvironmentSupport"),
        .target(name: "TestSupport", dependencies: ["StoreModel"], path: "Tests/Support/TestSupport"),
        .target(name: "EventLoopSupport", dependencies: [.nioCore], path: "Tests/Support/EventLoopSupport"),
        .executableTarget(
            name: "triolet-chaos",
            dependencies: [
                "OutgoingHTTP", "Platform", "S3Client", "S3Protocol", "SimulatedRuntime", "Simulation", .arguments,
                .nioCore, .nioPosix, .nioHTTP1,
            ],
            path: "Tests/Chaos/triolet-chaos",
            exclude: ["clock", "scenarios"]
        ),
        .testTarget(
            name: "ChaosTests",
            dependencies: ["TestSupport", "triolet-chaos", .nioCore, .nioPosix],
            path: "Tests/Chaos/ChaosTests"
        ),
        .testTarget(
            name: "FuzzTests",
            dependencies: [
                "AccessPolicy", "ChunkClient", "ChunkStore", "Content", "Coordinator", "EventsAPI", "HTTPServer",
                "IdentityAPI", "MetadataStore", "ObjectStore", "OutgoingHTTP", "PeerProtocol", "Peering", "Platform",
                "Register", "ReplicationAPI", "Runtime", "S3Client", "S3Gateway", "S3Protocol", "StoreModel",
                "TestSupport", "WebsitesAPI", "Wire", .nioCore, .nioHTTP1, .nioPosix,
            ],
            path: "Tests/Fuzz/FuzzTests",
            exclude: ["Corpus", "Runner.swift"]
        ),
        .testTarget(name: "HouseTests", path: "Tests/House/HouseTests"),
    ],
    cxxLanguageStandard: .cxx17
)

// Every Swift target is built alike (docs/decisions/0001-package-settings.md).
for target in package.targets where target.path?.hasPrefix("Sources/C/") == false {
    target.swiftSettings = [
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("MemberImportVisibility"),
        .enableUpcomingFeature("InternalImportsByDefault"),
        .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
        .strictMemorySafety(),
        // Tests switch bugs on, to see them detected. The program that is shipped has none.
        .define("INJECTED_BUGS", .when(configuration: .debug)),
    ]
}

// An unoptimized node spends most of its time in these modules, which encode each record and block. They keep their
// assertions and injected bugs (docs/decisions/0018-one-build.md).
let optimizedCore = ["Placement", "Register", "SimulatedRuntime", "StoreModel", "Wire"]
for target in package.targets where optimizedCore.contains(target.name) {
    target.swiftSettings? += [.unsafeFlags(["-O", "-assert-config", "Debug"], .when(traits: ["OptimizedCore"]))]
}

// That build has no index store, except for the test targets, in which SwiftPM searches for tests.
for target in package.targets where target.isTest {
    let flags = ["-index-store-path", ".build/debug/index/store", "-index-ignore-system-modules"]
    target.swiftSettings? += [.unsafeFlags(flags, .when(traits: ["OptimizedCore"]))]
}

extension Target.Dependency {
    static let arguments = product(name: "ArgumentParser", package: "swift-argument-parser")
    static let asyncAlgorithms = product(name: "AsyncAlgorithms", package: "swift-async-algorithms")
    static let atomics = product(name: "Atomics", package: "swift-atomics")
    static let coreMetrics = product(name: "CoreMetrics", package: "swift-metrics")
    static let deque = product(name: "DequeModule", package: "swift-collections")
    static let histogram = product(name: "Histogram", package: "hdrhistogram-swift")
    static let httpClient = product(name: "AsyncHTTPClient", package: "async-http-client")
    static let lifecycle = product(name: "ServiceLifecycle", package: "swift-service-lifecycle")
    static let logging = product(name: "Logging", package: "swift-log")
    static let metrics = product(name: "Metrics", package: "swift-metrics")
    static let nioCore = product(name: "NIOCore", package: "swift-nio")
    static let nioEmbedded = product(name: "NIOEmbedded", package: "swift-nio")
    static let nioHTTP1 = product(name: "NIOHTTP1", package: "swift-nio")
    static let nioPosix = product(name: "NIOPosix", package: "swift-nio")
    static let nioSSL = product(name: "NIOSSL", package: "swift-nio-ssl")
    static let numerics = product(name: "Numerics", package: "swift-numerics")
    static let unixSignals = product(name: "UnixSignals", package: "swift-service-lifecycle")

    /// SwiftPM warns of a package whose version is fixed here unless a target names it.
    static let ofHTTPClient = [
        product(name: "Algorithms", package: "swift-algorithms"),
        product(name: "Configuration", package: "swift-configuration"),
        product(name: "NIOHTTP2", package: "swift-nio-http2"),
        product(name: "NIOSOCKS", package: "swift-nio-extras"),
        product(name: "ServiceContextModule", package: "swift-service-context"),
        product(name: "SystemPackage", package: "swift-system"),
        product(name: "Tracing", package: "swift-distributed-tracing"),
    ]
}

extension LinkerSetting {
    /// Links RocksDB into a release build: each release of Debian and Ubuntu has a shared library of another name.
    static let rocksDB =
        [linkedLibrary("rocksdb", .when(configuration: .debug))]
        + [":librocksdb.a", "bz2", "lz4", "snappy", "z", "zstd"].map {
            linkedLibrary($0, .when(configuration: .release))
        }

    /// Links the Swift runtime into a release build, which then runs without a Swift installation.
    ///
    /// The option `--static-swift-stdlib` would compile every package once more.
    static let staticRuntime = unsafeFlags(
        ["-static-stdlib", "-l_FoundationCollections", "-l_FoundationCShims"],
        .when(configuration: .release)
    )
}
