package import Runtime

/// Why rows could not be read or changed.
package enum MetadataError: Error, Hashable, Sendable {
    /// No space.
    ///
    /// Nothing was changed.
    case full
    /// The engine is out of service; a change may or may not be on disk.
    case failed(String)
    /// The node's own state is unreadable: it cannot serve from this directory.
    case damaged(String)

    package init(_ error: EngineError) {
        self =
            switch error {
            case .full: .full
            case .failed(let text): .failed(text)
            }
    }
}

/// Calls the engine and maps its errors.
func onEngine<Value>(_ body: () async throws(EngineError) -> Value) async throws(MetadataError) -> Value {
    do throws(EngineError) {
        return try await body()
    } catch {
        throw MetadataError(error)
    }
}
