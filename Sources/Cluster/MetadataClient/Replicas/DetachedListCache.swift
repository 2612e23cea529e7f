import Register
import Runtime
import StoreModel
import Synchronization

/// Detached segment lists that replicas have stored lately, by manifest: an accept names the list instead of carrying
/// it.
///
/// The cache only saves bandwidth: a replica without the list says so and gets the whole value. Source:
/// docs/protocol/registers.md, "Detached lists".
final class DetachedListCache: Sendable {
    private let leastBytes: Int
    private let names = Mutex(BoundedCache<RegisterKey, DetachedListName>(countMax: 4_096))

    /// Segment lists of `leastBytes` or more are detached.
    init(leastBytes: Int) { self.leastBytes = leastBytes }

    /// An accept that names its detached segment list; nil if replicas may not have that list.
    func shortened(_ request: RegisterRequest, about key: RegisterKey) -> RegisterRequest? {
        guard case .manifest = key, case .accept(let ballot, let value, let generation, let next) = request,
            let known = self.name(of: key), let split = value.split(key, from: self.leastBytes),
            split.head.detachedList == known
        else { return nil }
        return .accept(ballot, split.head, generation: generation, next: next)
    }

    /// Records the list that a replica has according to its reply.
    func observe(_ reply: RegisterReply, to request: RegisterRequest, about key: RegisterKey) {
        guard case .manifest = key else { return }
        switch (request, reply) {
        case (.accept(_, let value, _, _), .accepted): self.insert(value, of: key)
        case (_, .promised(_, let value?)), (_, .row(_, let value?)):
            // One of many replies is enough: the list of a manifest hardly ever changes.
            if self.name(of: key) == nil { self.insert(value, of: key) }
        default: break
        }
    }

    func remove(_ key: RegisterKey) { self.names.withLock { $0.remove(key) } }

    private func name(of key: RegisterKey) -> DetachedListName? {
        self.names.withLock { $0.value(for: key) }
    }

    private func insert(_ value: RegisterValue, of key: RegisterKey) {
        guard let name = value.split(key, from: self.leastBytes)?.head.detachedList else { return }
        self.names.withLock { $0.insert(name, for: key) }
    }
}
