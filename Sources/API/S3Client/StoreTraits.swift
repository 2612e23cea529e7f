import ObjectStore
package import Runtime
package import S3Protocol
import Synchronization

/// What the refusals of one bucket at another store have shown, so that later writes are sent in a form that it takes.
///
/// A trait is learned only when a write has succeeded in the other form. Source: docs/reference/replication.md,
/// "Targets".
package final class StoreTraits: Sendable {
    package enum Trait: Sendable {
        case refusesConditions, refusesConditionalDeletes, refusesTags, refusesRedirects, needsEqualParts

        /// How long the trait is believed; a test of the parts would cost a whole upload.
        fileprivate var lifetime: Duration { .seconds(self == .needsEqualParts ? 30 * 86_400 : 3_600) }
    }

    /// The headers without which an object is still worth storing, the least important first.
    private static let optionalHeaders: [(name: String, trait: Trait)] = [
        (MetadataHeaders.redirect, .refusesRedirects), (TagSet.header, .refusesTags),
    ]

    private let time: any TimeSource
    private let learned = Mutex<[Trait: MonotonicInstant]>([:])

    package init(time: any TimeSource) { self.time = time }

    package func has(_ trait: Trait) -> Bool {
        self.learned.withLock { $0[trait] }.map { self.time.now.elapsed(since: $0) < trait.lifetime } ?? false
    }

    package func learn(_ trait: Trait) { self.learned.withLock { $0[trait] = self.time.now } }

    /// Calls `write` with the headers of a new object, and again with as few of them left out as the store demands.
    package func storing<Value>(
        _ headers: [HeaderField],
        by write: ([HeaderField]) async throws -> Value
    ) async throws -> Value {
        let present = Self.optionalHeaders.filter { headers.first($0.name) != nil }
        let known = present.filter { self.has($0.trait) }
        let doubted = present.filter { header in !known.contains { $0.name == header.name } }
        var choices = [[]] + doubted.map { [$0] } + (doubted.count > 1 ? [doubted] : [])
        while true {
            let choice = choices.removeFirst()
            let omitted = (known + choice).map(\.name)
            do {
                let value = try await write(headers.filter { !omitted.contains($0.name) })
                for header in choice { self.learn(header.trait) }
                return value
            } catch {
                guard !choices.isEmpty, RemoteError(after: error).refusal == .feature else { throw error }
            }
        }
    }
}
