import CRocksDB
import Runtime

/// Decodes RocksDB's error texts: the C interface has no codes.
///
/// The texts come from `Status::ToString`, kind first: "Corruption: ...", "IO error: No space left on device: ...".
enum RocksStatus {
    /// Copies and frees the text; nil if there was no error.
    static func take(_ message: inout UnsafeMutablePointer<CChar>?) -> String? {
        guard let text = unsafe message else { return nil }
        defer {
            unsafe rocksdb_free(text)
            unsafe message = nil
        }
        return unsafe String(cString: text)
    }

    static func error(_ text: String) -> EngineError {
        ["No space left on device", "Disk quota exceeded"].contains { text.contains($0) } ? .full : .failed(text)
    }
}
