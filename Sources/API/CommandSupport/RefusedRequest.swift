import Runtime

/// How a command repeats a request that certainly had no effect, such as one that has waited at a paused node.
enum RefusedRequest {
    static let retries = 3

    /// Waits as long as a node refuses writes after its pause.
    static func pause() async { try? await Task.sleep(for: Suspension.backlogTime) }
}
