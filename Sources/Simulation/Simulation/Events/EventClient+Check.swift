import Coordinator
import Events
import MetadataClient
import Node
import ObjectStore
import SimulatedRuntime
import StoreModel
import Synchronization

/// Checks that every acknowledged write has its events, and every event its write.
extension EventClient {
    private struct VersionKey: Hashable {
        let key: ObjectKey
        let version: VersionName
    }

    /// Ends the faults of the receivers, resends the dead letters, and judges all events.
    func check(_ inspection: Inspection) async {
        self.receivers.hasFaults.store(false, ordering: .relaxed)
        let subscribed = self.subscribed.withLock { $0 }
        var fault: String? = "the bucket cannot be changed"
        // A rename whose coordinator has crashed may wait for the last garbage collector.
        for _ in 0..<40 where fault != nil {
            await self.simulator.sleep(nanoseconds: 3_000_000_000)
            guard await self.set(subscribed.map(\.webhook)) else { continue }
            fault = await self.resendAndReplay()
            if fault == nil { fault = await self.leftover(inspection) }
        }
        let faults = subscribed.flatMap { webhook, since in
            let messages = self.receivers.messages(at: webhook)
            return [
                Self.disorder(in: messages, apartFrom: self.resent.withLock { $0 }),
                self.mismatch(in: messages, since: since),
            ].compactMap { $0.map { "at \(webhook), \($0)" } }
        }
        for text in faults + [fault].compactMap(\.self) {
            self.history.report(Violation(.wrongEvents, text))
        }
    }

    /// - Returns: how a bucket differs from its events, or why that is not known; nil if none does.
    private func resendAndReplay() async -> String? {
        let result = await self.cluster.execute("resend dead letters") { coordinator throws(ClusterError) -> String? in
            let buckets = try await coordinator.metadata.listing().buckets(keeping: [.notification])
            var fault: String?
            for subscription in try decoding({ try buckets.flatMap(Subscription.all) }) {
                let page = try await self.cluster.features(of: coordinator).feed.deadLetters.list(
                    of: subscription.id,
                    after: nil,
                    limit: Limit.listEntries
                )
                let ids = page.letters.map { $0.id(for: subscription.id) }
                self.resent.withLock { $0.formUnion(ids) }
                _ = try await self.cluster.features(of: coordinator).feed.deadLetters.resend(
                    page.letters,
                    to: subscription
                )
                guard fault == nil, !SimulatedReceivers.late.contains(subscription.webhook) else { continue }
                fault = try await self.replay(subscription, through: coordinator)
            }
            return fault
        }
        if case .success(let fault)? = result { return fault }
        return "the buckets cannot be read: \(String(describing: result))"
    }

    /// Applies the events of a bucket to an empty one, whichever feature has caused them.
    private func replay(
        _ subscription: Subscription,
        through coordinator: Coordinator
    ) async throws(ClusterError) -> String? {
        let messages = self.receivers.messages(at: subscription.webhook).filter {
            $0.id.subscription == subscription.id
        }
        var etags: [VersionKey: String] = [:]
        for message in Self.firstDeliveries(messages).sorted(by: {
            $0.event.sequencer < $1.event.sequencer
        }) {
            let effect = message.event.effect
            let name = VersionKey(key: message.key, version: effect.version)
            let isPossible =
                switch effect.type {
                case .deletion, .expiry: etags.removeValue(forKey: name) != nil
                case .tagging, .tagDeletion, .acl: etags[name] == effect.etag
                case .put, .post, .copy, .completion, .deleteMarker, .expiryMarker:
                    etags.updateValue(effect.etag, forKey: name) == nil || effect.version == .null
                }
            guard isPossible else {
                return "\(subscription.bucket)/\(message.key) cannot have \(effect)"
            }
        }
        var request = ListVersionsRequest(bucket: subscription.bucket)
        repeat {
            let page = try await coordinator.listVersions(request)
            for case .version(let version) in page.entries
            where etags.removeValue(forKey: VersionKey(key: version.key, version: version.name)) != version.etag {
                return "\(subscription.bucket)/\(version.key), version \(version.name), has no event"
            }
            request.after = page.next
        } while request.after != nil
        return etags.keys.map(\.key).min().map {
            "\(subscription.bucket)/\($0) lacks a version that events have announced"
        }
    }

    /// An outbox or a dead letter that is still stored; nil if there is none.
    private func leftover(_ inspection: Inspection) async -> String? {
        // The dead letters of an ended subscription wait for their first replica.
        let isWhole = !self.cluster.all.contains(where: \.isRetired)
        for key in inspection.keys(where: { $0.partition != .system }) {
            switch key {
            case .object:
                if ObjectRecord.hasOutbox(in: await inspection.chosen(key)?.body) {
                    return "\(key) keeps events"
                }
            case .deadLetter where isWhole:
                if await inspection.chosen(key)?.body != nil { return "\(key) stays" }
            default: break
            }
        }
        return nil
    }

    private static func firstDeliveries(_ messages: [EventMessage]) -> [EventMessage] {
        var seen: Set<EventID> = []
        return messages.filter { seen.insert($0.id).inserted }
    }

    /// A first delivery that has come after a later event of its key; dead letters may.
    private static func disorder(in messages: [EventMessage], apartFrom resent: Set<EventID>) -> String? {
        var last: [RegisterKey: Sequencer] = [:]
        for message in Self.firstDeliveries(messages) where !resent.contains(message.id) {
            let key = RegisterKey.object(message.id.subscription.bucket, message.key)
            if let before = last.updateValue(message.event.sequencer, forKey: key), before > message.event.sequencer {
                return "\(message.event.effect) of \(message.key) is out of order"
            }
        }
        return nil
    }

    /// A write of this client whose events are missing, repeated, wrong, or against real time.
    private func mismatch(in messages: [EventMessage], since: UInt64) -> String? {
        let own = Self.firstDeliveries(messages).filter { $0.bucket.name == Self.bucket }
        let byWrite = Dictionary(grouping: own) { Int($0.event.sender.request) }
        let writes = self.writes.withLock { $0 }
        guard byWrite[0] == nil else { return "an event has no write" }
        for (number, write) in zip(1..., writes) {
            let found = byWrite[number] ?? []
            let matching = write.effects.count { key, type in
                found.contains { $0.key == key && $0.event.effect.type == type }
            }
            let hasHappened = write.hasHappened ?? !found.isEmpty
            let expected = hasHappened ? write.effects.count : 0
            guard matching == found.count, matching == expected || matching < expected && write.began < since else {
                return "write \(number) has \(found.count) events, expected \(expected)"
            }
        }
        var began: [ObjectKey: UInt64] = [:]
        for message in own.sorted(by: { $0.event.sequencer < $1.event.sequencer }) {
            let write = writes[Int(message.event.sender.request) - 1]
            guard write.ended >= began[message.key] ?? 0 else {
                return "the sequencers of \(message.key) contradict real time"
            }
            began[message.key] = max(write.began, began[message.key] ?? 0)
        }
        return nil
    }
}
