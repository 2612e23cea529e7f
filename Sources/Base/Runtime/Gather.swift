/// Sends a request to all replicas at once, and returns when enough have replied.
///
/// The calls of stragglers go on in the background, so that a slow replica still gets its copy.
///
/// `enough` is called with the replies so far, in order of arrival, with `nil` for a replica that failed; true ends the
/// wait.
///
/// - Returns: the replies that had arrived by then, or all. If the caller's task is cancelled, replicas that have not
///   replied count as failed.
package func gather<Node: Sendable, Reply: Sendable>(
    from replicas: [Node],
    background: any Background,
    request: @escaping @Sendable (Node) async -> Reply?,
    enough: ([(node: Node, reply: Reply?)]) -> Bool
) async -> [(node: Node, reply: Reply?)] {
    guard !replicas.isEmpty else { return [] }
    let (answers, inbox) = AsyncStream.makeStream(of: (Int, Reply?).self)
    for (index, replica) in replicas.enumerated() {
        background.run { inbox.yield((index, await request(replica))) }
    }
    var replies: [(node: Node, reply: Reply?)] = []
    var isPending = Array(repeating: true, count: replicas.count)
    for await (index, reply) in answers {
        isPending[index] = false
        replies.append((node: replicas[index], reply: reply))
        if replies.count == replicas.count || enough(replies) { return replies }
    }
    // The stream ends early only in a cancelled task.
    for index in replicas.indices where isPending[index] {
        replies.append((node: replicas[index], reply: nil))
    }
    return replies
}

extension Background {
    /// Runs `work` for each item, `width` of them at the same time.
    ///
    /// - Returns: the results in the order of the items; nil for those that a cancelled task has not waited for.
    package func map<Item: Sendable, Value: Sendable>(
        _ items: [Item],
        width: Int,
        _ work: @escaping @Sendable (Item) async -> Value
    ) async -> [Value?] {
        var values = [Value?](repeating: nil, count: items.count)
        for start in stride(from: 0, to: items.count, by: width) where !Task.isCancelled {
            let replies = await gather(
                from: Array(items.indices[start...].prefix(width)),
                background: self,
                request: { index -> Value? in await work(items[index]) },
                enough: { _ in false }
            )
            for (index, value) in replies { values[index] = value }
        }
        return values
    }
}
