import Encryption
import NIOCore
import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// An LRU cache of the content of small objects that web sites have served.
///
/// It holds only what cannot change: the object that a snapshot has of a key, or one version of a present object. So
/// nothing has to invalidate it. It decides no right: each request is authorized before it gets a page.
final class PageCache: Sendable {
    struct Key: Hashable, Sendable {
        let bucket: BucketID
        /// The generation of the snapshot; nil for the bucket's present object.
        let snapshot: UInt64?
        let key: ObjectKey
    }

    /// The most pages, and so the bound of the cache's tables.
    private static let countMax = 20_000
    /// What an entry is counted with besides its content, in bytes; it stands for the key and the metadata.
    private static let entryBytes = 2_048

    private let pages: Mutex<BoundedCache<Key, CachedPage>>

    init(bytesMax: Int) { self.pages = Mutex(BoundedCache(countMax: Self.countMax, costMax: bytesMax)) }

    subscript(key: Key) -> CachedPage? { self.pages.withLock { $0.value(for: key) } }

    /// Keeps the whole content of an object.
    ///
    /// An encrypted object is left out, so that it becomes unreadable with the loss of its key. So is an object that
    /// only the source of a live import has, because it has no version here.
    func insert(_ content: ByteBuffer, of summary: ObjectSummary, for key: Key) {
        guard content.readableBytes == summary.size, summary.encryption == nil, summary.version != .unstored else {
            return
        }
        // The copy does not retain the larger buffer in which the content has arrived.
        let page = CachedPage(summary: summary, content: ByteBuffer(bytes: content.readableBytesView))
        var cost = page.content.capacity + Self.entryBytes + key.key.bytes.count + summary.metadata.encoded.count
        cost += summary.access.encoded.count + summary.tags.reduce(0) { $0 + $1.encoded.count }
        self.pages.withLock { $0.insert(page, for: key, cost: cost) }
    }
}

/// An object whose content is in memory.
final class CachedPage: ObjectHandle {
    let summary: ObjectSummary
    let content: ByteBuffer

    init(summary: ObjectSummary, content: ByteBuffer) {
        self.summary = summary
        self.content = content
    }

    func read(_ range: Range<UInt64>, key: CustomerKey?) -> any BodyReader {
        precondition(range.upperBound <= self.summary.size, "The range lies within the object.")
        return Reader(self.content.getSlice(at: Int(range.lowerBound), length: range.count))
    }

    func parts() -> PartList? { nil }

    private final class Reader: BodyReader {
        private let bytes: Mutex<ByteBuffer?>

        init(_ bytes: ByteBuffer?) { self.bytes = Mutex(bytes) }

        func next() -> ByteBuffer? { self.bytes.withLock { $0.take() } }
    }
}
