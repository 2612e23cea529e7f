// This build turns the sources of FuzzTests into `triolet-fuzz`, a program that generates inputs. `cluster/fuzz` sets
// LIBFUZZER to the path of the toolchain's libFuzzer.

let fuzzTests = package.target("FuzzTests")
package.targets += [
    .target(name: "CFuzzer", path: "Tests/Fuzz/CFuzzer"),
    .executableTarget(
        name: "triolet-fuzz",
        dependencies: fuzzTests.dependencies.filter {
            if case .byNameItem("TestSupport", _) = $0 { false } else { true }
        } + ["CFuzzer"],
        path: fuzzTests.path,
        exclude: ["Corpus", "CorpusTests.swift", "ResponseGuardTests.swift"],
        swiftSettings: fuzzTests.swiftSettings,
        linkerSettings: [
            .unsafeFlags(["-sanitize=address", "-Xlinker", Context.environment["LIBFUZZER"] ?? ""]),
            .linkedLibrary("stdc++"),
        ]
    ),
]
package.keep(["triolet-fuzz"])

for target in package.targets {
    target.swiftSettings? += [.unsafeFlags(["-sanitize=address,fuzzer", "-enable-testing"])]
}
