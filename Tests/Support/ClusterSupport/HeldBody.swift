import NIOCore
import ObjectStore

/// An empty body that ends only after `wait` has returned.
struct HeldBody: BodySource {
    let wait: @Sendable () async throws -> Void

    func next() async throws -> ByteBuffer? {
        try await self.wait()
        return nil
    }
}
