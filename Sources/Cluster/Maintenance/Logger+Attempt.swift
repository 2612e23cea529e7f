package import Logging

extension Logger {
    /// Returns the value of `body`; nil if it fails, which is logged at debug level.
    ///
    /// For steps of background work that a later pass repeats. The caller counts what it postpones.
    package func attempt<Value>(_ step: @autoclosure () -> String, _ body: () async throws -> Value) async -> Value? {
        do { return try await body() } catch {
            self.debug("step postponed", metadata: ["step": "\(step())", "error": "\(error)"])
            return nil
        }
    }

    /// Writes nothing.
    package static func disabled(_ label: String) -> Logger {
        Logger(label: label) { _ in SwiftLogNoOpLogHandler() }
    }
}
