#!/usr/bin/env bash
# SwiftNIO cannot make its event loops the global executor of a program whose Swift runtime is linked statically.
#
# Software: SwiftNIO 2.101.2, Swift 6.3.1 on Linux.
# Input: a program that calls NIOSingletons.unsafeTryInstallSingletonPosixEventLoopGroupAsConcurrencyGlobalExecutor, and
#   then asks whether a detached task runs on an event loop. It is built with and without --static-swift-stdlib.
# Expected: the same in both builds. The function's documentation names only Windows as unsupported.
# Seen: "installed true, on an event loop true" with the shared runtime, and "installed false, on an event loop false"
#   with the static one. The function searches the runtime's hook with dlsym, and a static build does not export it. The
#   result is discardable, so a program can be tested with one executor and shipped with another, without any warning.
# Way around: declare the hook in C, so that the linker resolves it.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
mkdir -p Sources/probe

cat >Package.swift <<'SWIFT'
// swift-tools-version: 6.0
import PackageDescription

let package = Package(
    name: "probe",
    dependencies: [.package(url: "https://github.com/apple/swift-nio", exact: "2.101.2")],
    targets: [.executableTarget(name: "probe", dependencies: [.product(name: "NIOPosix", package: "swift-nio")])]
)
SWIFT
cat >Sources/probe/main.swift <<'SWIFT'
import NIOCore
import NIOPosix

let isInstalled = NIOSingletons.unsafeTryInstallSingletonPosixEventLoopGroupAsConcurrencyGlobalExecutor()
let isOnLoop = await Task.detached { MultiThreadedEventLoopGroup.currentEventLoop != nil }.value
print("installed \(isInstalled), on an event loop \(isOnLoop)")
SWIFT

shared=$(swift run --quiet probe)
swift build --quiet --static-swift-stdlib
static=$(.build/debug/probe)
printf 'shared runtime: %s\nstatic runtime: %s\n' "$shared" "$static"
[ "$shared" = "installed true, on an event loop true" ]
[ "$static" = "installed false, on an event loop false" ]
