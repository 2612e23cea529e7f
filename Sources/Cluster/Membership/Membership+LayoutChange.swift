import Content
import Logging
import Maintenance
import MetadataClient
package import ObjectStore
import PeerProtocol
package import Placement
import Register
import Runtime
package import StoreModel

/// Layout changes: from a stable layout through a joint one to the next stable one.
///
/// Every step is idempotent and may run on any node, so that another one can resume a change whose coordinator has
/// crashed. Source: docs/protocol/layout.md, "Changing the layout".
extension Membership {
    /// Steps of one change, including those that only learn what others have decided.
    private static let stepsMax = 20

    /// Pause before a failed step is retried.
    static let layoutPause = Duration.milliseconds(500)

    /// Attempts to complete a joint layout before the change is left to layout change recovery: 20 minutes or more.
    private static let attemptsMax = 2_400

    /// Changes the members of the cluster, and migrates the partitions that the change moves.
    ///
    /// Idempotent: a repeated call resumes the change. If none comes, layout change recovery completes it.
    ///
    /// - Returns: the stable layout that completes the change.
    /// - Throws: `busy` if another change is in progress: nothing has changed. `quorumUnavailable` or `outcomeUnknown`
    ///   if a step failed: the change may be in progress. `internalError` if there is no such layout: nothing has
    ///   changed.
    package func changeLayout(_ change: MembershipChange) async throws(ClusterError) -> LayoutRecord {
        var isChosen = false
        for _ in 0..<Self.stepsMax {
            guard let layout = self.metadata.layouts.layout else {
                throw ClusterError(.notReady, "\(change)")
            }
            if layout.isJoint {
                // Two changes at once could delete all copies of a chunk.
                guard change.isDone(in: layout.record) else {
                    throw ClusterError(.busy, "\(change)", facts: ["epoch": "\(layout.epoch)"])
                }
                try await self.complete(self.migration(to: layout), of: layout, operation: "\(change)")
                continue
            }
            if change.isDone(in: layout.record) {
                // An outdated layout may lack the node to remove only because it was added later.
                let isInForce = try await self.replicate(layout, operation: "\(change)")
                guard isInForce || isChosen else { continue }
                return layout.record
            }
            let joint: LayoutRecord
            do throws(LayoutPlanError) {
                joint = try change.joint(after: layout.record)
            } catch { throw ClusterError(.internalError, "\(change)", cause: error) }
            let next = try await self.choose(joint, after: layout)
            isChosen = next == joint
            #if INJECTED_BUGS
            await self.migrateTooEarly(next, before: layout)
            #endif
            await self.adopt(next)
        }
        throw ClusterError(.busy, "\(change)")
    }

    /// Retries until the stable layout that follows a joint one is in force.
    func complete(_ migration: PartitionMigration, of joint: Layout, operation: String) async throws(ClusterError) {
        for _ in 0..<Self.attemptsMax {
            if await self.attemptCompletion(of: joint, migration) { return }
            guard !Task.isCancelled else { break }
            await self.environment.time.sleep(for: Self.layoutPause)
        }
        throw ClusterError(.quorumUnavailable, operation, facts: ["epoch": "\(joint.epoch)"])
    }

    /// Pushes a stable layout until a majority of each replica set acts by it.
    ///
    /// This node may be the one that leaves, and the only one that knows the new layout. The others could learn it only
    /// from a majority of the old replicas, of which this node is one.
    ///
    /// - Returns: false if a newer layout has replaced it.
    private func replicate(_ layout: Layout, operation: String) async throws(ClusterError) -> Bool {
        for _ in 0..<Self.stepsMax {
            if layout.hasOldMajorities(await self.push(layout)) { return true }
            if self.metadata.layouts.epoch > layout.epoch { return false }
            guard !Task.isCancelled else { break }
            await self.environment.time.sleep(for: Self.layoutPause)
        }
        throw ClusterError(.quorumUnavailable, operation, facts: ["epoch": "\(layout.epoch)"])
    }

    /// One attempt to complete a joint layout: switch, migrate rows, migrate content, decide.
    ///
    /// - Returns: true once a later layout is in force on this node.
    func attemptCompletion(of joint: Layout, _ migration: PartitionMigration) async -> Bool {
        if self.metadata.layouts.epoch > joint.epoch { return true }
        let switched = await self.push(joint)
        self.recordLayout()
        if self.metadata.layouts.epoch > joint.epoch { return true }
        guard self.metadata.layouts.epoch == joint.epoch, joint.hasOldMajorities(switched),
            await migration.run(switched: switched)
        else {
            self.log.recordObstacle(joint, up: switched)
            return false
        }
        guard await self.migrateContent(to: joint, migration.content) else { return false }
        do throws(ClusterError) {
            let stable = LayoutPlan.stable(after: joint.record)
            await self.adopt(try await self.choose(stable, after: joint))
        } catch {
            self.logger.debug("next layout not chosen, retrying", metadata: ["error": "\(error)"])
            return false
        }
        return self.metadata.layouts.epoch > joint.epoch
    }

    /// Has the system replicas of one layout choose the layout that follows it.
    ///
    /// - Returns: the chosen one: the given layout, or another that was chosen before.
    func choose(_ next: LayoutRecord, after layout: Layout) async throws(ClusterError) -> LayoutRecord {
        precondition(next.epoch == layout.epoch + 1, "Layouts follow one another.")
        do throws(RegisterError) {
            let changed = try await self.proposer(by: layout).change(
                .layout,
                operation: self.metadata.writer.newOperation(),
                generation: 0,
                deadline: self.metadata.settings.changeDeadline,
                NextLayoutChange(next)
            )
            return changed.outcome
        } catch { throw ClusterError(error) }
    }

    /// Proposes to the replicas of one layout, under its epoch only.
    func proposer(by layout: Layout) -> RegisterProposer<ClusterReplicas> {
        var replicas = self.metadata.proposer.replicas
        replicas.pinned = layout
        return RegisterProposer(replicas: replicas)
    }

    /// Sends a layout to all its members.
    ///
    /// - Returns: those that act by it, durably, and refuse requests under older ones.
    private func push(_ layout: Layout) async -> Set<NodeID> {
        let replies = await gather(
            from: layout.members,
            background: self.environment.background,
            request: { node in
                await self.logger.attempt("push layout to \(node.short)") {
                    try await self.metadata.caller.pushLayout(
                        layout.record,
                        on: node,
                        within: self.metadata.settings.registerTimeout
                    )
                }
            },
            enough: { _ in false }
        )
        return Set(replies.filter { $0.reply != nil }.map(\.node))
    }

    func migration(to joint: Layout) -> PartitionMigration {
        PartitionMigration(joint, metadata: self.metadata, logger: self.logger, log: self.log) {
            await self.recommit($0)
        }
    }

    /// Commits a register's value at a new ballot, by the quorums of the joint layout.
    ///
    /// Migrates a row that cannot be copied. The deletion of a bucket decides about values that only a minority has; an
    /// interrupted deletion is cancelled, since the layout change would wait for it without limit.
    private func recommit(_ key: RegisterKey) async -> Bool {
        do {
            _ = try await self.metadata.completing(key) { generation throws(RegisterError) in
                try await self.metadata.proposer.recommit(
                    key,
                    generation: generation,
                    deadline: self.metadata.settings.registerTimeout
                )
            }
            return true
        } catch {
            self.logger.debug("row not migrated, retrying", metadata: ["register": "\(key)", "error": "\(error)"])
            if let bucket = key.bucket, error.code == .busy {
                await self.cancelDeletion(of: bucket)
            }
            return false
        }
    }

    private func cancelDeletion(of bucket: BucketID) async {
        _ = await self.logger.attempt("cancel the deletion of bucket \(bucket)") {
            for (name, record) in try await self.metadata.listing().readableBuckets().buckets where record.id == bucket
            {
                _ = try await self.metadata.writableBucket(name)
            }
        }
    }
}

extension Layout {
    /// Whether a majority of each old replica set is among the nodes.
    func hasOldMajorities(_ nodes: Set<NodeID>) -> Bool {
        PartitionID.all.allSatisfy { partition in
            let old = self.oldReplicaSet(of: partition) ?? self.newReplicaSet(of: partition)
            return old.count { nodes.contains($0) } > old.count / 2
        }
    }

    /// Partitions whose replicas change.
    package var changedPartitions: [PartitionID] {
        PartitionID.all.filter { partition in
            self.oldReplicaSet(of: partition).map(Set.init) != Set(self.newReplicaSet(of: partition))
        }
    }
}
