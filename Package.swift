// swift-tools-version: 6.2
import PackageDescription

/// What is built: the variable `TRIOLET_BUILD` selects it, and everything is built without it.
///
///     core            the layer Core and its tests, without any other package: `cluster/core`
///     simulation      the simulation and the tests that it speeds up, optimized, with assertions
///     unsimulated     all the rest, so that `cluster/test` compiles no test twice
///     fuzzer:LIBRARY  `triolet-fuzz`, linked with this library of libFuzzer: `cluster/fuzz`
let build = Context.environment["TRIOLET_BUILD"] ?? ""
let isSimulated = build == "simulation"
let fuzzer = build.hasPrefix("fuzzer:") ? String(build.dropFirst("fuzzer:".count)) : nil

let instruments: [SwiftSetting] =
    fuzzer == nil ? [] : [.unsafeFlags(["-sanitize=address,fuzzer", "-enable-testing"])]

/// Injected bugs and assertions (docs/internals/testing.md): in debug builds, and in release builds
/// of the simulation; never in the program that is shipped.
let checks: [SwiftSetting] =
    isSimulated
    ? [
        .define("INJECTED_BUGS"),
        .unsafeFlags(["-assert-config", "Debug", "-enable-testing"]),
    ] : [.define("INJECTED_BUGS", .when(configuration: .debug))]

/// Every target is built alike (docs/decisions/0001-package-settings.md).
let settings: [SwiftSetting] =
    instruments + checks + [
        .swiftLanguageMode(.v6),
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("MemberImportVisibility"),
        .enableUpcomingFeature("InternalImportsByDefault"),
        .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
        .strictMemorySafety(),
        .treatAllWarnings(as: .error),
    ]

/// A module of the store.
///
/// `on` names our own modules, `using` products of other packages.
func module(
    _ name: String,
    on modules: [String] = [],
    using products: [Target.Dependency] = [],
    excluding others: [String] = []
) -> Target {
    .target(
        name: name,
        dependencies: modules.map { .target(name: $0) } + products,
        exclude: others,
        swiftSettings: settings
    )
}

func tests(
    _ name: String,
    on modules: [String] = [],
    using products: [Target.Dependency] = []
) -> Target {
    .testTarget(
        name: name,
        dependencies: modules.map { .target(name: $0) } + products,
        // Optimizing the tests themselves takes longer than it saves.
        swiftSettings: settings + (isSimulated ? [.unsafeFlags(["-Onone"])] : [])
    )
}

func tool(
    _ name: String,
    on modules: [String] = [],
    using products: [Target.Dependency] = [],
    linked: [LinkerSetting] = []
) -> Target {
    .executableTarget(
        name: name,
        dependencies: modules.map { .target(name: $0) } + products,
        swiftSettings: settings,
        linkerSettings: linked
    )
}

/// Puts targets into their folders: `Sources/LAYER/NAME`, and `Tests/LAYER/NAME` for tests.
func layer(_ name: String, _ targets: [Target]) -> [Target] {
    for target in targets {
        target.path = "\(target.type == .test ? "Tests" : "Sources")/\(name)/\(target.name)"
    }
    return targets
}

let nioCore = Target.Dependency.product(name: "NIOCore", package: "swift-nio")
let nioPosix = Target.Dependency.product(name: "NIOPosix", package: "swift-nio")
let nioHTTP1 = Target.Dependency.product(name: "NIOHTTP1", package: "swift-nio")
let nioEmbedded = Target.Dependency.product(name: "NIOEmbedded", package: "swift-nio")
let nioSSL = Target.Dependency.product(name: "NIOSSL", package: "swift-nio-ssl")
let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
let metrics = Target.Dependency.product(name: "Metrics", package: "swift-metrics")
let coreMetrics = Target.Dependency.product(name: "CoreMetrics", package: "swift-metrics")
let lifecycle = Target.Dependency.product(
    name: "ServiceLifecycle",
    package: "swift-service-lifecycle"
)
let unixSignals = Target.Dependency.product(
    name: "UnixSignals",
    package: "swift-service-lifecycle"
)
let arguments = Target.Dependency.product(name: "ArgumentParser", package: "swift-argument-parser")
let histogram = Target.Dependency.product(name: "Histogram", package: "hdrhistogram-swift")

/// What dependencies need in turn: named so that SwiftPM takes one version of each, and two builds
/// of one commit are equal.
let pinned: [Target.Dependency] = [
    .product(name: "AsyncAlgorithms", package: "swift-async-algorithms"),
    .product(name: "Atomics", package: "swift-atomics"),
    .product(name: "DequeModule", package: "swift-collections"),
    .product(name: "Numerics", package: "swift-numerics"),
]

/// The program that is shipped runs without a Swift installation.
///
/// The option `--static-swift-stdlib` would compile every package once more.
let staticRuntime: [LinkerSetting] = [
    .unsafeFlags(
        ["-static-stdlib", "-l_FoundationCollections", "-l_FoundationCShims"],
        .when(configuration: .release)
    )
]

// MARK: Layers

/// Rules that take values and return values, without any other package.
let core = layer(
    "Core",
    [
        module("StoreModel"),
        module("Placement", on: ["StoreModel"]),
        module("Register", on: ["StoreModel"]),
        module("Content", on: ["Register", "StoreModel"]),
        tests("StoreModelTests", on: ["StoreModel", "TestSupport"]),
        tests("PlacementTests", on: ["Placement", "StoreModel", "TestSupport"]),
        tests("RegisterTests", on: ["Register", "StoreModel", "TestSupport"]),
        tests("ContentTests", on: ["Content", "Register", "StoreModel", "TestSupport"]),
    ]
)

/// The environment of simulated code, its production implementation, and encodings.
let base = layer(
    "Base",
    [
        module("Runtime", on: ["StoreModel"], using: [nioCore, logging, metrics]),
        module("Platform", on: ["CPlatform", "Runtime"], using: [nioCore, nioPosix]),
        module(
            "Wire",
            on: ["CChecksum", "CErasure", "CLibdeflate", "CZstd", "StoreModel"],
            using: [nioCore]
        ),
        module("Cryptography", on: ["CLibcrypto", "CXxhash"]),
        module(
            "Encryption",
            on: ["Cryptography", "Runtime", "StoreModel", "Wire"],
            using: [nioCore]
        ),
        tests("RuntimeTests", on: ["Runtime"], using: [logging]),
        tests(
            "PlatformTests",
            on: ["EventLoopSupport", "Platform", "Runtime", "TestSupport"],
            using: [nioCore, nioPosix]
        ),
        tests("WireTests", on: ["CZlib", "StoreModel", "TestSupport", "Wire"], using: [nioCore]),
        tests("CryptographyTests", on: ["Cryptography", "StoreModel"]),
    ]
)

/// Messages between nodes, and their connections.
let peer = layer(
    "Peer",
    [
        module(
            "PeerProtocol",
            on: ["Placement", "Register", "Runtime", "StoreModel", "Wire"],
            using: [nioCore]
        ),
        module(
            "Peering",
            on: ["Cryptography", "Runtime", "StoreModel", "Wire"],
            using: [nioCore, nioPosix, logging, metrics]
        ),
        module("PeerCertificates", on: ["Cryptography", "Peering"], using: [nioCore, nioSSL]),
        tests(
            "PeerProtocolTests",
            on: ["PeerProtocol", "Register", "Runtime", "StoreModel", "TestSupport", "Wire"],
            using: [nioCore]
        ),
        tests(
            "PeeringTests",
            on: [
                "EventLoopSupport", "PeerCertificates", "Peering", "Runtime", "StoreModel",
                "TestSupport", "Wire",
            ],
            using: [nioCore, nioPosix, nioSSL, nioEmbedded, logging]
        ),
    ]
)

/// The disks of one node.
let storage = layer(
    "Storage",
    [
        module("ChunkStore", on: ["Runtime", "StoreModel", "Wire"], using: [nioCore, logging]),
        module(
            "MetadataStore",
            on: ["CRocksDB", "CRocksReads", "Register", "Runtime", "StoreModel", "Wire"],
            using: [nioPosix, logging]
        ),
        module(
            "StorageNode",
            on: [
                "ChunkStore", "Cryptography", "MetadataStore", "PeerProtocol", "Placement",
                "Register", "Runtime", "StoreModel", "Wire",
            ],
            using: [nioCore, logging, metrics]
        ),
        tests(
            "ChunkStoreTests",
            on: [
                "ChunkStore", "MetadataStore", "Platform", "Runtime", "SimulatedRuntime",
                "StoreModel", "TestSupport", "Wire",
            ],
            using: [nioCore]
        ),
        tests(
            "MetadataStoreTests",
            on: [
                "MetadataStore", "Register", "Runtime", "SimulatedRuntime", "StoreModel",
                "TestSupport", "Wire",
            ]
        ),
        tests(
            "StorageNodeTests",
            on: [
                "ChunkStore", "Cryptography", "PeerProtocol", "Placement", "Register", "Runtime",
                "SimulatedRuntime", "StorageNode", "StoreModel", "Wire",
            ],
            using: [nioCore, logging]
        ),
    ]
)

/// A coordinator: from the API that the gateway calls down to the nodes.
let cluster = layer(
    "Cluster",
    [
        module("ObjectStore", on: ["Content", "Encryption", "StoreModel"], using: [nioCore]),
        module(
            "MetadataClient",
            on: [
                "Content", "Encryption", "ObjectStore", "PeerProtocol", "Placement", "Register",
                "Runtime", "StoreModel",
            ],
            using: [logging, metrics]
        ),
        module(
            "ChunkClient",
            on: [
                "Cryptography", "Encryption", "ObjectStore", "PeerProtocol", "Placement",
                "Runtime", "StoreModel", "Wire",
            ],
            using: [nioCore, logging, metrics]
        ),
        module(
            "Manifests",
            on: [
                "ChunkClient", "Content", "MetadataClient", "ObjectStore", "PeerProtocol",
                "Placement", "Register", "Runtime", "StoreModel",
            ],
            using: [logging, metrics]
        ),
        module(
            "Maintenance",
            on: [
                "ChunkClient", "Content", "Encryption", "Manifests", "MetadataClient",
                "ObjectStore", "PeerProtocol", "Placement", "Register", "Runtime", "StoreModel",
            ],
            using: [logging, metrics]
        ),
        module(
            "Membership",
            on: [
                "ChunkClient", "Content", "Maintenance", "Manifests", "MetadataClient",
                "ObjectStore", "PeerProtocol", "Placement", "Register", "Runtime", "StoreModel",
            ],
            using: [logging]
        ),
        module(
            "Coordinator",
            on: [
                "ChunkClient", "Content", "Cryptography", "Encryption", "Maintenance", "Manifests",
                "Membership", "MetadataClient", "ObjectStore", "PeerProtocol", "Placement",
                "Register", "Runtime", "StoreModel", "Wire",
            ],
            using: [nioCore, logging, metrics]
        ),
        module(
            "Salvage",
            on: [
                "ChunkClient", "ChunkStore", "Content", "Coordinator", "Encryption", "Membership",
                "MetadataClient", "MetadataStore", "ObjectStore", "Placement", "Runtime",
                "StoreModel", "Wire",
            ],
            using: [nioCore]
        ),
        tests(
            "CoordinatorTests",
            on: [
                "ChunkClient", "ChunkStore", "Content", "Coordinator", "Cryptography",
                "Encryption", "Maintenance", "Manifests", "Membership", "MetadataClient",
                "MetadataStore", "Node", "ObjectStore", "PeerProtocol", "Placement", "Register",
                "Runtime", "Salvage", "SimulatedRuntime", "StorageNode", "StoreModel",
                "TestSupport", "Wire",
            ],
            using: [nioCore, logging]
        ),
    ]
)

/// What users meet.
let api = layer(
    "API",
    [
        module(
            "HTTPServer",
            on: ["Runtime", "StoreModel"],
            using: [nioCore, nioPosix, nioHTTP1, logging, lifecycle]
        ),
        module("S3Protocol", on: ["Cryptography", "StoreModel"]),
        module(
            "S3Gateway",
            on: [
                "CChecksum", "Cryptography", "Encryption", "HTTPServer", "ObjectStore", "Runtime",
                "S3Protocol", "StoreModel",
            ],
            using: [nioCore, nioHTTP1, logging, metrics, lifecycle]
        ),
        module(
            "AdminAPI",
            on: ["HTTPServer", "Runtime", "S3Protocol"],
            using: [nioCore, nioHTTP1, logging, coreMetrics, lifecycle]
        ),
        module(
            "Console",
            on: [
                "AdminAPI", "CConsoleFiles", "Cryptography", "HTTPServer", "ObjectStore", "Runtime",
                "S3Gateway", "S3Protocol", "StoreModel",
            ],
            using: [nioCore, nioHTTP1, logging, lifecycle],
            excluding: ["Web"]
        ),
        module("S3Client", on: ["S3Protocol"], using: [nioCore, nioPosix, nioHTTP1]),
        tests("S3ProtocolTests", on: ["Cryptography", "S3Protocol", "StoreModel", "TestSupport"]),
        tests(
            "S3GatewayTests",
            on: [
                "CChecksum", "Cryptography", "Encryption", "HTTPServer", "ObjectStore", "Runtime",
                "S3Gateway", "S3Protocol", "StoreModel",
            ],
            using: [nioCore, nioPosix, nioHTTP1, nioSSL, nioEmbedded, logging, lifecycle]
        ),
        tests(
            "AdminAPITests",
            on: ["AdminAPI", "HTTPServer", "S3Client"],
            using: [nioCore, nioPosix, nioHTTP1, logging, coreMetrics]
        ),
        tests("S3ClientTests", on: ["S3Client"]),
    ]
)

/// The composition of a node, and the executable.
let program = layer(
    "Program",
    [
        module(
            "Configuration",
            on: [
                "CYAML", "ChunkClient", "ChunkStore", "Console", "Content", "Coordinator",
                "Cryptography", "Encryption", "HTTPServer", "Maintenance", "Membership",
                "MetadataClient", "MetadataStore", "Platform", "S3Client", "S3Gateway",
                "StoreModel", "Wire",
            ],
            using: [nioCore, nioPosix, logging]
        ),
        module(
            "Node",
            on: [
                "Coordinator", "Maintenance", "Membership", "MetadataClient", "ObjectStore",
                "PeerProtocol", "Placement", "Runtime", "StorageNode", "StoreModel",
            ],
            using: [logging]
        ),
        module(
            "Administration",
            on: [
                "AdminAPI", "ChunkStore", "Configuration", "Console", "Content", "Coordinator",
                "Cryptography", "Encryption", "HTTPServer", "Maintenance", "Membership",
                "MetadataClient", "Node", "ObjectStore", "PeerProtocol", "Placement", "Platform",
                "Runtime", "S3Gateway", "S3Protocol", "StorageNode", "StoreModel",
            ],
            using: [nioHTTP1, logging, metrics]
        ),
        module(
            "NodeProcess",
            on: [
                "AdminAPI", "Administration", "ChunkStore", "Configuration", "Console",
                "Coordinator", "Encryption", "HTTPServer", "MetadataClient", "MetadataStore",
                "Node", "ObjectStore", "PeerCertificates", "PeerProtocol", "Peering", "Placement",
                "Platform", "Runtime", "S3Gateway", "S3Protocol", "StorageNode", "StoreModel",
            ],
            using: [nioCore, nioPosix, nioSSL, logging, metrics, lifecycle, unixSignals]
        ),
        module(
            "LoadGenerator",
            on: ["Cryptography", "Platform", "S3Protocol", "StoreModel", "Wire"],
            using: [histogram]
        ),
        tool(
            "triolet",
            on: [
                "AdminAPI", "Administration", "ChunkStore", "Configuration", "Console",
                "Coordinator", "Cryptography", "Encryption", "LoadGenerator", "MetadataClient",
                "MetadataStore",
                "Node", "NodeProcess", "ObjectStore", "Platform", "Runtime", "S3Client",
                "S3Gateway", "S3Protocol", "Salvage", "StorageNode", "StoreModel",
            ],
            using: [nioCore, nioPosix, nioHTTP1, nioSSL, logging, unixSignals, arguments] + pinned,
            linked: staticRuntime
        ),
        tests(
            "LoadGeneratorTests",
            on: ["LoadGenerator", "S3Protocol", "Wire"],
            using: [nioCore, nioPosix, nioHTTP1]
        ),
        tests(
            "TrioletTests",
            on: [
                "AdminAPI", "Administration", "Configuration", "Coordinator", "LoadGenerator",
                "Maintenance", "NodeProcess", "Placement", "Runtime", "S3Protocol", "StoreModel",
                "TestSupport", "triolet",
            ],
            using: [nioCore, nioHTTP1, logging, arguments]
        ),
    ]
)

/// The proof; never shipped.
let simulation = layer(
    "Simulation",
    [
        module("SimulatedRuntime", on: ["Runtime", "StoreModel"], using: [nioCore]),
        module(
            "Simulation",
            on: [
                "ChunkClient", "ChunkStore", "Content", "Coordinator", "Cryptography",
                "Encryption", "Maintenance", "Manifests", "Membership", "MetadataClient",
                "MetadataStore", "Node", "ObjectStore", "PeerProtocol", "Placement", "Register",
                "Runtime", "SimulatedRuntime", "StorageNode", "StoreModel", "Wire",
            ],
            using: [nioCore, logging]
        ),
        tool("triolet-sim", on: ["Placement", "Simulation"], using: [arguments]),
        tests(
            "SimulatedRuntimeTests",
            on: ["Runtime", "SimulatedRuntime", "StoreModel"],
            using: [nioCore, logging]
        ),
        tests("SimulationTests", on: ["SimulatedRuntime", "Simulation"]),
    ]
)

/// C code, and the libraries of the system.
let c = layer(
    "C",
    [
        .target(name: "CChecksum", linkerSettings: [.linkedLibrary("isal")]),
        .target(name: "CConsoleFiles"),
        .target(name: "CErasure", linkerSettings: [.linkedLibrary("isal")]),
        .target(name: "CPlatform"),
        .target(name: "CRocksReads", linkerSettings: [.linkedLibrary("rocksdb")]),
        .systemLibrary(
            name: "CZlib",
            pkgConfig: "zlib",
            providers: [.apt(["libz-dev"])]
        ),
        .systemLibrary(
            name: "CLibcrypto",
            pkgConfig: "libcrypto",
            providers: [.apt(["libssl-dev"])]
        ),
        .systemLibrary(
            name: "CYAML",
            pkgConfig: "yaml-0.1",
            providers: [.apt(["libyaml-dev"])]
        ),
        .systemLibrary(
            name: "CXxhash",
            pkgConfig: "libxxhash",
            providers: [.apt(["libxxhash-dev"])]
        ),
        .systemLibrary(name: "CZstd", providers: [.apt(["libzstd-dev"])]),
        .systemLibrary(name: "CLibdeflate", providers: [.apt(["libdeflate-dev"])]),
        .systemLibrary(name: "CRocksDB", providers: [.apt(["librocksdb-dev"])]),

    ]
)

// MARK: Tests across layers

let support: [Target] =
    [
        .target(
            name: "TestSupport",
            dependencies: ["StoreModel"],
            path: "Tests/Support/TestSupport",
            swiftSettings: settings
        ),
        .target(
            name: "EventLoopSupport",
            dependencies: [nioCore],
            path: "Tests/Support/EventLoopSupport",
            swiftSettings: settings
        ),
        .executableTarget(
            name: "triolet-chaos",
            dependencies: [
                "S3Client", "S3Protocol", "Simulation", "SimulatedRuntime", arguments, nioCore,
                nioPosix, nioHTTP1,
            ],
            path: "Tests/Chaos/triolet-chaos",
            exclude: ["clock", "scenarios"],
            swiftSettings: settings
        ),
    ] + layer("Chaos", [tests("ChaosTests", on: ["triolet-chaos"], using: [nioCore, nioPosix])])
    + layer("House", [tests("HouseTests")])

/// The modules whose parsers of bytes from outside are fuzzed.
let fuzzed: [Target.Dependency] = [
    "StoreModel", "Register", "Content", "Wire", "S3Protocol", "Runtime", "PeerProtocol",
    "Peering", "ChunkStore", "MetadataStore", "ObjectStore", "MetadataClient", "ChunkClient",
    "Manifests", "Maintenance", "Membership", "Coordinator", "HTTPServer", "S3Gateway",
]

/// The same sources twice: a program that makes inputs up, and tests that replay those kept.
let fuzzing: [Target] =
    if let fuzzer {
        [
            .target(name: "CFuzzer", path: "Tests/Fuzz/CFuzzer"),
            .executableTarget(
                name: "triolet-fuzz",
                dependencies: fuzzed + ["CFuzzer", nioCore, nioHTTP1],
                path: "Tests/Fuzz/FuzzTests",
                exclude: ["Corpus", "CorpusTests.swift"],
                swiftSettings: settings,
                linkerSettings: [
                    .unsafeFlags(["-sanitize=address", "-Xlinker", fuzzer]),
                    .linkedLibrary("stdc++"),
                ]
            ),
        ]
    } else {
        [
            .testTarget(
                name: "FuzzTests",
                dependencies: fuzzed + [nioCore, nioHTTP1],
                path: "Tests/Fuzz/FuzzTests",
                exclude: ["Corpus", "Runner.swift"],
                swiftSettings: settings
            )
        ]
    }

let package = Package(
    name: "triolet",
    products: [
        .executable(name: "triolet", targets: ["triolet"])
    ],
    dependencies: [
        .package(url: "https://github.com/apple/swift-nio", exact: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-ssl", exact: "2.37.6"),
        .package(url: "https://github.com/apple/swift-log", exact: "1.16.2"),
        .package(url: "https://github.com/apple/swift-metrics", exact: "2.13.0"),
        .package(url: "https://github.com/apple/swift-argument-parser", exact: "1.8.2"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", exact: "2.13.0"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", exact: "0.2.0"),
        // What these need (`pinned`).
        .package(url: "https://github.com/apple/swift-async-algorithms", exact: "1.1.4"),
        .package(url: "https://github.com/apple/swift-atomics", exact: "1.3.0"),
        .package(url: "https://github.com/apple/swift-collections", exact: "1.6.0"),
        .package(url: "https://github.com/apple/swift-numerics", exact: "1.1.1"),
    ],
    targets: [c, core, base, peer, storage, cluster, api, program, simulation, support, fuzzing]
        .flatMap { $0 }
)

// MARK: Partial builds

/// Tests that run several times as fast with optimized modules.
let optimizedTests: Set = [
    "StoreModelTests", "PlacementTests", "RegisterTests", "ContentTests", "WireTests",
    "SimulatedRuntimeTests", "ChunkStoreTests", "MetadataStoreTests", "StorageNodeTests",
    "CoordinatorTests", "SimulationTests",
]

switch build {
case "core":
    let names = Set(core.map(\.name) + ["TestSupport"])
    package.products = []
    package.dependencies = []
    package.targets.removeAll { !names.contains($0.name) }
case "simulation":
    let others = Set(
        (api + program).map(\.name) + [
            "Peering", "PeerCertificates", "EventLoopSupport", "triolet-chaos",
        ]
    ).subtracting(["Node"])
    package.products = []
    package.targets.removeAll {
        others.contains($0.name) || $0.type == .test && !optimizedTests.contains($0.name)
    }
case "unsimulated":
    package.targets.removeAll { optimizedTests.contains($0.name) || $0.name == "triolet-sim" }
default:
    precondition(build.isEmpty || fuzzer != nil, "TRIOLET_BUILD has an unknown value: \(build)")
}
