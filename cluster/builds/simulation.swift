// This build is optimized, and keeps assertions and injected bugs. It has the simulation, and the test targets that
// have slow tests.

package.keep([
    "triolet-sim", "StoreModelTests", "PlacementTests", "RegisterTests", "ContentTests", "WireTests",
    "SimulatedRuntimeTests", "ChunkStoreTests", "MetadataStoreTests", "StorageNodeTests", "CoordinatorTests",
    "FeatureTests",
    "SimulationTests",
])

for target in package.targets {
    target.swiftSettings? += [.define("INJECTED_BUGS"), .unsafeFlags(["-assert-config", "Debug", "-enable-testing"])]
    // Optimizing the tests themselves takes longer than it saves.
    if target.isTest { target.swiftSettings? += [.unsafeFlags(["-Onone"])] }
}
