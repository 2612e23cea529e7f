import Runtime
import Testing

struct GatherTests {
    private struct Tasks: Background {
        func run(_ work: @escaping @Sendable () async -> Void) -> Task<Void, Never>? {
            Task { await work() }
        }
    }

    @Test("In a cancelled task replicas that have not replied count as failed")
    func cancelled() async {
        await withTaskGroup(of: Void.self) { group in
            group.cancelAll()
            group.addTask {
                let answer = AsyncPromise<Void>()
                let replies = await gather(
                    from: [1, 2, 3],
                    background: Tasks(),
                    request: { _ -> Bool? in
                        await answer.value
                        return true
                    },
                    enough: { _ in false }
                )
                answer.fulfil(())
                #expect(replies.map(\.node) == [1, 2, 3])
                #expect(replies.allSatisfy { $0.reply == nil })
            }
        }
    }
}
