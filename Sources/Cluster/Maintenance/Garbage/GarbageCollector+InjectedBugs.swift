#if INJECTED_BUGS

import MetadataClient
import PeerProtocol
import Register
import Runtime
import StoreModel

extension GarbageCollector {
    /// Rule R4: the garbage that one replica's row lists, which may not be chosen.
    func garbageFromOneReplica(_ key: RegisterKey) async -> RegisterState? {
        guard self.settings.injects(.garbageFromOneReplica),
            case .row(let accepted, let value)? = try? await self.local.register(key, .read)
        else { return nil }
        return RegisterState(ballot: accepted, value: value)
    }

    /// Erases a tombstone that a replica may not have, or during a layout change.
    func eraseTooEarly(_ key: RegisterKey, generation: UInt64) async throws(RegisterError) -> EraseOutcome? {
        if self.settings.injectedBugs.isDisjoint(with: [.eraseOnMajority, .eraseDuringLayoutChange]) {
            return nil
        }
        return try await self.metadata.proposer.erase(
            key,
            generation: generation,
            deadline: self.metadata.settings.registerTimeout,
            needsAll: !self.settings.injects(.eraseOnMajority),
            mayBeJoint: self.settings.injects(.eraseDuringLayoutChange)
        )
    }
}

#endif
