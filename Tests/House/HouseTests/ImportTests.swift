import Foundation
import Testing

/// Dependencies between modules point downwards only.
struct ImportTests {
    /// Libraries that every module below the gateway may import.
    ///
    /// Not `Foundation`: it would bring clocks, files and locales into modules that must run the same in the
    /// simulation.
    static let common: Set = ["NIOCore", "Logging", "Metrics", "Synchronization", "DequeModule"]

    /// Further libraries of single modules.
    static let own: [String: Set<String>] = [
        "Cryptography": ["CArgon2", "CLibcrypto", "CXxhash"],
        "Wire": ["CChecksum", "CErasure", "CLibdeflate", "CPlanes", "CZstd"],
        "MetadataStore": ["CRocksDB", "CRocksReads", "NIOPosix"],
        "Peering": ["NIOPosix"],
        "PeerCertificates": ["NIOSSL"],
        "Platform": ["CPlatform", "Dispatch", "FoundationEssentials", "NIOPosix", "Glibc"],
        "HTTPServer": ["NIOHTTP1", "NIOPosix", "ServiceLifecycle", "Glibc"],
    ]

    /// The pure core: rules that take values and return values.
    static let pure: Set = ["StoreModel", "Placement", "Register", "Content", "S3Protocol"]

    private static let bound = Modules.simulated.union(own.keys).union(pure).union(["SimulatedRuntime"])

    @Test("A module imports only the libraries it may", arguments: bound.sorted())
    func libraries(module: String) throws {
        let common = Self.pure.contains(module) ? ["Synchronization"] : Self.common
        let allowed = common.union(Self.own[module] ?? []).union(Modules.imported.names)
        for file in try SourceFile.all(of: module) {
            for name in file.imports where !allowed.contains(name) {
                Issue.record("\(file.path) imports \(name)")
            }
        }
    }

    /// The table of docs/architecture.md: `| `Module` | what it depends on | … |`.
    ///
    /// Indirect dependencies may be left out there.
    @Test("The module table of docs/architecture.md is what the code imports")
    func table() throws {
        let imported = Modules.imported
        let page = try SourceFile("docs/architecture.md")
        let rows = page.lines.compactMap { line -> (module: String, names: [String])? in
            let cells = line.split(separator: "|").map { $0.trimmingCharacters(in: .whitespaces) }
            guard cells.count > 2, let name = cells[0].wholeMatch(of: /`([A-Za-z0-9]+)`/)?.1,
                imported.names.contains(String(name))
            else { return nil }
            let words = cells[1].split { !$0.isLetter && !$0.isNumber }
            return (String(name), words.map(String.init))
        }
        let documented = Modules(imports: rows)
        // A command without rules of its own, over `Simulation`.
        let expected = imported.names.subtracting(["triolet-sim"])
        #expect(documented.names.symmetricDifference(expected).sorted() == [])
        for module in documented.names.sorted() {
            let listed = documented.below(module)
            let found = imported.below(module)
            #expect(found.subtracting(listed).sorted() == [], "\(module): not in the table")
            #expect(listed.subtracting(found).sorted() == [], "\(module): not in the code")
        }
    }

    @Test("The simulation is not shipped, and the product does not import it")
    func simulation() throws {
        let fakes: Set = ["SimulatedRuntime", "Simulation", "Testing", "XCTest", "NIOEmbedded"]
        let proof: Set = ["SimulatedRuntime", "Simulation", "triolet-sim"]
        for file in try SourceFile.all(in: "Sources") where !proof.contains(file.target) {
            for module in file.imports where fakes.contains(module) {
                Issue.record("\(file.path) imports \(module)")
            }
        }
        for file in try SourceFile.all(in: "Sources") where proof.contains(file.target) {
            for module in file.imports where ["Peering", "Platform", "S3Gateway"].contains(module) {
                Issue.record("\(file.path) imports \(module): sockets and files are simulated")
            }
        }
    }

    @Test("The gateway reaches nodes only through the interface of the object store, and sends no request")
    func gateway() throws {
        let allowed: Set = [
            "AccessPolicy", "Cryptography", "Encryption", "HTTPServer", "ObjectStore", "Platform", "Runtime",
            "S3Protocol", "StoreModel", "Wire",
        ]
        let imported = Modules.imported.dependencies["S3Gateway"] ?? []
        #expect(imported.subtracting(allowed).sorted() == [])
        #expect(Modules.imported.below("S3Gateway").isDisjoint(with: ["OutgoingHTTP", "S3Client"]))
        for file in try Modules.simulated.flatMap({ try SourceFile.all(of: $0) }) {
            let isHTTP = file.code.contains { $0.text.contains("HTTP") }
            #expect(!isHTTP, "\(file.path) mentions HTTP")
        }
    }
}
