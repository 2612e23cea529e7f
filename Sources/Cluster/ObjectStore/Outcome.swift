/// Runs `body` and returns its value or error, for tasks whose errors are handled later.
package func outcome<Value: Sendable>(
    of body: () async throws(ClusterError) -> Value
) async -> Result<Value, ClusterError> {
    do throws(ClusterError) { return .success(try await body()) } catch { return .failure(error) }
}
