import Logging
import Maintenance
import MetadataClient
package import ObjectStore
import PeerProtocol
package import Placement
package import Runtime
package import StoreModel
import Synchronization

/// Functions for the admin API.
extension Membership {
    /// Pause between two checks of a change that runs in the background.
    private static let changePause = Duration.milliseconds(50)

    /// Nodes that respond at the given addresses and are no members: new directories, and nodes that have been removed.
    ///
    /// A node of another cluster is none of them: it would lose its data by joining.
    ///
    /// - Returns: each once, in order of id.
    package func nonMembers(at addresses: [String], connector: any SeedConnector) async -> [LayoutNode] {
        let replies = await gather(
            from: Array(Set(addresses)).sorted(),
            background: self.environment.background,
            request: { await self.describe($0, connector: connector) },
            enough: { _ in false }
        )
        let members = Set(self.metadata.layouts.layout?.members ?? [])
        var found: [NodeID: LayoutNode] = [:]
        for other in replies.compactMap(\.reply) where !members.contains(other.node.id) {
            // The first node of a cluster keeps its place in all layouts, also after it has left.
            let founder = other.layout?.nodes.first?.id
            guard founder == nil || founder == self.metadata.layouts.layout?.record.nodes.first?.id else { continue }
            found[other.node.id] = other.node
        }
        return found.values.sorted { $0.id < $1.id }
    }

    /// Starts a layout change in the background, and waits for it, at most `timeout`.
    ///
    /// - Returns: the layout that completes it; nil if the change is still in progress.
    /// - Throws: as ``changeLayout(_:)``; `notReady` if this node is no member.
    package func beginLayoutChange(
        _ change: MembershipChange,
        waiting timeout: Duration
    ) async throws(ClusterError) -> LayoutRecord? {
        guard self.isMember else { throw ClusterError(.notReady, "\(change)") }
        try await self.checkFormatsOfNewMembers(change)
        let outcome = LayoutChangeOutcome()
        self.environment.background.runLong {
            do throws(ClusterError) {
                outcome.set(.success(try await self.changeLayout(change)))
            } catch {
                // Other errors come at once, and nothing has changed: the caller gets them.
                if [.quorumUnavailable, .outcomeUnknown].contains(error.code) {
                    self.logger.warning(
                        "layout change interrupted, members resume it: see triolet layout show",
                        metadata: ["change": "\(change)", "error": "\(error)"]
                    )
                }
                outcome.set(.failure(error))
            }
        }
        let start = self.environment.time.now
        while outcome.value == nil, !Task.isCancelled, self.environment.time.now.elapsed(since: start) < timeout {
            await self.environment.time.sleep(for: Self.changePause)
        }
        return try outcome.value?.get()
    }

    /// Lets the change in progress end without the content that none of the nodes has which are up now.
    ///
    /// This node completes the change in the background. It forgets the consent if it restarts or gives up trying.
    package func giveUpContent(of joint: Layout) async {
        precondition(joint.isJoint, "A change is in progress.")
        let migration = self.migration(to: joint)
        migration.content.givesUpWith = await self.metadata.nodesUp()
        self.environment.background.runLong {
            _ = await self.logger.attempt("give up lost content") {
                try await self.complete(migration, of: joint, operation: "give up lost content")
            }
        }
    }
}

/// The result of a layout change that runs in the background.
private final class LayoutChangeOutcome: Sendable {
    private let state = Mutex<Result<LayoutRecord, ClusterError>?>(nil)

    /// Nil while the change is in progress.
    var value: Result<LayoutRecord, ClusterError>? { self.state.withLock { $0 } }

    func set(_ value: Result<LayoutRecord, ClusterError>) { self.state.withLock { $0 = value } }
}
