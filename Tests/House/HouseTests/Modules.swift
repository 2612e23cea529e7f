/// The modules of the store and their dependencies on each other.
struct Modules {
    /// Direct dependencies by module; C modules and other packages are left out.
    let dependencies: [String: Set<String>]

    /// Modules that `Sources` has, with what their files import.
    static let imported = Modules(imports: (try? SourceFile.all(in: "Sources"))?.map { ($0.target, $0.imports) } ?? [])

    /// Modules that run unchanged in the simulation: what `Simulation` is built on.
    ///
    /// Without `Cryptography`, which also makes certificates: those have random serial numbers.
    static let simulated = Self.imported.below("Simulation").subtracting(["SimulatedRuntime", "Cryptography"])

    init(imports: [(module: String, names: [String])]) {
        let modules = Set(imports.map(\.module))
        var dependencies: [String: Set<String>] = [:]
        for (module, names) in imports {
            dependencies[module, default: []].formUnion(modules.intersection(names))
        }
        self.dependencies = dependencies
    }

    var names: Set<String> { Set(self.dependencies.keys) }

    /// All dependencies of a module: direct and indirect.
    func below(_ module: String) -> Set<String> {
        var found: Set<String> = []
        var open = self.dependencies[module] ?? []
        while let next = open.popFirst() {
            guard found.insert(next).inserted else { continue }
            open.formUnion(self.dependencies[next] ?? [])
        }
        return found
    }
}
