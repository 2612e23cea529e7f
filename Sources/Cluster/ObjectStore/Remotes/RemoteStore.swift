package import StoreModel

/// Reaches other stores: the gateway has one for real ones, and the simulation has its own.
package protocol RemoteConnector: Sendable {
    /// Sends nothing yet; the secret of `remote` is plain.
    ///
    /// All requests fail if they reach this cluster in place of the source (rule UP-11).
    func store(
        _ bucket: String,
        at remote: RemoteRecord,
        for target: ImportTarget
    ) throws(RemoteError) -> any RemoteStore
}

/// The bucket into which an import reads; no other cluster has its id.
package struct ImportTarget: Sendable, CustomStringConvertible {
    /// The header in which each request of an import names its target, so that the target's own cluster can refuse it.
    package static let header = "x-triolet-import-target"

    /// `NAME/ID`.
    package let description: String

    package init(_ name: BucketName, id: BucketID) { self.description = "\(name)/\(id)" }
}

/// One bucket of another store, which can only be read.
///
/// Each call is bounded in time and memory, and returns only values that a record can hold.
package protocol RemoteStore: Sendable {
    /// A page of keys, in the store's order; a store may omit keys that it has.
    ///
    /// `cursor` is the ``RemotePage/next`` of the page before, with the same query.
    func list(_ query: RemoteQuery, from cursor: [UInt8]?) async throws(RemoteError) -> RemotePage

    /// Describes a version, or the current object if `version` is nil.
    ///
    /// If `copy` has tags or a lock, the store has to confirm that those are gone.
    ///
    /// - Returns: nil only if the store says that this key or version does not exist.
    func describe(_ key: ObjectKey, version: String?, copy: Version?) async throws(RemoteError) -> RemoteObject?

    /// Starts to read a version; nil as in ``describe(_:version:copy:)``.
    func open(_ key: ObjectKey, version: String?) async throws(RemoteError) -> (any RemoteContent)?

    // Only live imports need the following.

    /// Describes the object of a key that a client has chosen, and never that of a similar key.
    func find(_ key: ObjectKey) async throws(RemoteError) -> RemoteObject?

    /// The first entries of a client's list, in byte order; there may be more than its limit.
    ///
    /// - Precondition: the request does not begin inside a common prefix.
    /// - Throws: also if the store lists in another order.
    func entries(of request: ListRequest) async throws(RemoteError) -> RemoteListing

    /// The entry that lists have for exactly this key, with the milliseconds of its time.
    func entry(of key: ObjectKey) async throws(RemoteError) -> RemoteObject?

    /// A part of an object that is not empty; the body fails if the key has another object by now.
    func read(_ range: Range<UInt64>, of object: RemoteObject, at key: ObjectKey) -> any BodySource

    /// See ``RemoteContent/partSizes``.
    func partSizes(of object: RemoteObject, at key: ObjectKey) async throws(RemoteError) -> [UInt64]
}

/// The keys and common prefixes with which a list of another store begins.
package struct RemoteListing: Sendable {
    /// A common prefix has no object; an object has only its ETag, size and time.
    package private(set) var entries: [(name: [UInt8], object: RemoteObject?)] = []
    /// Whether further entries may follow the last one; an empty list is complete.
    package var isTruncated = false

    package init() {}

    /// Appends the entry that a name has in the request's list, unless it has none or no new one.
    package mutating func append(_ name: [UInt8], object: RemoteObject?, for request: ListRequest) {
        let group = request.group(of: name)
        let last = self.entries.last?.name ?? request.after ?? []
        guard name.starts(with: request.prefix), last.lexicographicallyPrecedes(group ?? name) else { return }
        self.entries.append((group ?? name, group == nil ? object : nil))
    }
}

/// The bytes of an object of another store; ``BodySource/next()`` throws ``RemoteError``.
///
/// ``BodySource/checksumsAtEnd()`` has what was computed here: the object's own checksum if it is right, and last the
/// CRC64NVME.
package protocol RemoteContent: BodySource {
    var object: RemoteObject { get }
    /// The sizes of the object's parts, which add up to its size; empty if they are not known.
    var partSizes: [UInt64] { get }
    /// The parts with their digests, and the ETag that follows from them; nil without parts.
    func partsAtEnd() async -> (list: PartList, etag: String)?
}

/// The keys that a list is to have.
package struct RemoteQuery: Sendable {
    /// Whether each key comes with all its versions and delete markers.
    package var includesVersions: Bool
    package var prefix: ObjectKey?
    /// Whether only the key that equals the prefix is wanted, so that one page is enough.
    package var isForOneKey = false
    /// A store that does not list in order may skip further keys.
    package var after: ObjectKey?
    /// Entries of one request; the versions of a key are never divided between pages.
    package var limit = Limit.listEntries
    /// A key with about this many further versions has the problem `tooManyVersions`.
    package var versionsMax = RemoteKey.versionsMax

    /// The shortest list that all stores answer, which shows that the bucket can be reached.
    package static var probe: RemoteQuery {
        var query = RemoteQuery(includesVersions: false)
        query.limit = 2
        return query
    }

    package init(includesVersions: Bool) { self.includesVersions = includesVersions }
}

package struct RemotePage: Sendable {
    package var keys: [RemoteKey]
    /// At most `ImportRun.cursorBytes`; nil after the last page.
    package var next: [UInt8]?

    package init(keys: [RemoteKey], next: [UInt8]?) {
        self.keys = keys
        self.next = next
    }

    package var isInOrder: Bool {
        zip(self.keys, self.keys.dropFirst()).allSatisfy { $0.key < $1.key }
    }

    package var count: KeyCount { self.keys.reduce(KeyCount()) { $0 + $1.count } }
}

/// A key in a list of another store.
package struct RemoteKey: Sendable {
    /// Versions of one key that a list returns.
    package static let versionsMax = 100_000

    package let key: ObjectKey
    /// Oldest first; empty if no list has the key.
    package var versions: [RemoteVersion]
    /// Why the key cannot be imported; its name may then be shortened.
    package var problem: JobProblem?

    package init(_ key: ObjectKey, versions: [RemoteVersion] = []) {
        self.key = key
        self.versions = versions
    }

    /// Whether the key has content besides its current object; that of a key with too many versions is not listed.
    package var hasOldVersions: Bool {
        self.problem == .tooManyVersions || self.versions.dropLast().contains { !$0.isMarker }
    }

    /// One key, with the size of all its versions.
    package var count: KeyCount {
        self.versions.reduce(KeyCount(keys: 1)) { $0 + KeyCount(bytes: $1.size) }
    }
}

/// A version or a delete marker in a list of another store.
package struct RemoteVersion: Hashable, Sendable {
    package static let nullID = "null"

    /// Nil stands for whichever version is the current one.
    package let id: String?
    package let size: UInt64
    package let modified: HybridTime
    package var isMarker = false

    package init(id: String?, size: UInt64, modified: HybridTime) {
        self.id = id
        self.size = size
        self.modified = modified
    }
}

/// Why another store has given no usable answer.
package struct RemoteError: Error, Hashable, Sendable, CustomStringConvertible {
    /// What a store refuses in a write that it may take in another form.
    package enum Refusal: Sendable {
        case condition
        /// A header or an operation that the store lacks.
        case feature
        /// The list of parts in a completion.
        case parts
    }

    package var problem: JobProblem
    /// Printable ASCII, at most `ImportRun.errorBytes`: it may quote the other store.
    package let description: String
    /// Whether the store answers, but not the remote tier that has the object's content.
    package var isOfTier = false
    /// The pause that the store asks for because it gets too many requests; nil for any other error.
    package var slowDown: Duration?
    package var refusal: Refusal?

    package init(_ problem: JobProblem, _ detail: String) {
        self.problem = problem
        let bytes = detail.utf8.prefix(ImportRun.errorBytes).map {
            (0x20...0x7E).contains($0) ? $0 : UInt8(ascii: "?")
        }
        self.description = String(decoding: bytes, as: UTF8.self)
    }
}
