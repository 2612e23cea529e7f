#!/usr/bin/env bash
# After an `#expect` with a closure, Swift silently runs that closure in the place of a later one.
#
# Software: Swift 6.3.1 with its Swift Testing; `swiftc` must be in PATH.
# Input: a closure whose body has `#expect(value { 1 } == 1)`, and then prints `value { 2 }`.
# Expected: 2.
# Seen: 1, without a warning. The closure in the macro's expansion and the later one have the same type and get the same
# number, so they have one symbol, and only the first is compiled. A test that is written so passes without running its code.
# Way around: call the closure in a statement of its own, and give the macro the result.
set -euo pipefail
directory=$(mktemp -d)
cd "$directory"
trap 'rm -rf "$directory"' EXIT
swiftc --version 2>&1 | grep 'Swift version 6.3.1 '
cat >main.swift <<'END'
import Testing

func value(_ body: () -> Int) -> Int { body() }
func run(_ body: () -> Void) { body() }

func test() {
    run {
        #expect(value { 1 } == 1)
        let second = value { 2 }
        print(second)
    }
}
test()
END
swiftc -swift-version 6 main.swift -o main
./main | grep -x 1
