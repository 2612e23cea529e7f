// `cluster/swift` appends this file and one other file of this folder to a copy of Package.swift.

extension Package {
    /// Removes the products, and all targets but the named ones and those that they depend on.
    func keep(_ names: Set<String>) {
        var kept: Set<String> = []
        var open = names
        while let name = open.popFirst() {
            guard kept.insert(name).inserted else { continue }
            for case .byNameItem(let dependency, _) in self.target(name).dependencies {
                open.insert(dependency)
            }
        }
        self.products = []
        self.targets.removeAll { !kept.contains($0.name) }
    }

    func target(_ name: String) -> Target {
        guard let target = self.targets.first(where: { $0.name == name }) else {
            preconditionFailure("Package.swift has no target \(name)")
        }
        return target
    }
}
