/// Polls a condition until it holds.
///
/// - Returns: false if it does not hold after 20,000 polls, which take at least 40 s. The bound only ends a test that
///   would hang.
package func eventually(_ condition: () async throws -> Bool) async throws -> Bool {
    for _ in 0..<20_000 {
        if try await condition() { return true }
        try await Task.sleep(for: .milliseconds(2))
    }
    return false
}
