/// A workload: an operation, the size of its objects, and the number of parallel clients.
///
/// Written `put:1KiB:16`, or `put:1KiB:16:500` for at most 500 operations. A mix has weights:
/// `mix:1KiB:16:put=1+get=6+copy=1`. For `copy-parts` the size is that of a part and the last number is the number of
/// parts; for `list` the size is a number of keys.
package struct BenchWorkload: Hashable, Sendable, CustomStringConvertible {
    package enum Operation: String, CaseIterable, Hashable, Sendable {
        case put
        /// Puts of one key, each with an invocation id as the SDKs of AWS send it.
        case overwrite
        case get
        case head
        case copy
        case delete
        /// A copy that shares no chunks with its source, if the server distinguishes it.
        case independentCopy = "copy-independent"
        /// A multipart upload whose parts are copies.
        case copyParts = "copy-parts"
        /// All keys, page by page.
        case list
        /// The keys of one folder at a time, with a delimiter.
        case listFolder = "list-folder"
        /// The folders, as common prefixes.
        case listPrefixes = "list-prefixes"
        case mix

        static let lists: Set<Operation> = [.list, .listFolder, .listPrefixes]
    }

    /// The weight of an operation in a mix.
    package struct Share: Hashable, Sendable {
        package let operation: Operation
        package let weight: Int
    }

    /// Maximum number of clients; each has a thread.
    package static let clientsMax = 1_024

    package let operation: Operation
    /// Bytes of an object or part; keys for lists.
    package let size: UInt64
    package let clients: Int
    /// Maximum number of operations, or the parts of an upload; nil: the limit of the run.
    package let count: Int?
    /// Empty unless this is a mix.
    package let shares: [Share]

    package let description: String

    /// Parses a workload; nil if the text is invalid.
    ///
    /// - Parameters:
    ///   - text: The workload.
    ///   - bytes: Parses a size such as `64KiB`.
    package init?(_ text: String, bytes: (String) -> UInt64?) {
        var fields = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        guard fields.count >= 2, let operation = Operation(rawValue: fields[0]), let size = bytes(fields[1]) else {
            return nil
        }
        self.operation = operation
        self.size = size
        self.description = text
        var shares: [Share] = []
        if operation == .mix {
            guard fields.count > 3, let read = Self.shares(fields.remove(at: 3)) else { return nil }
            shares = read
        }
        self.shares = shares
        guard fields.count <= 4, let clients = fields.count > 2 ? Int(fields[2]) : 1,
            (1...Self.clientsMax).contains(clients)
        else { return nil }
        self.clients = clients
        if fields.count == 4 {
            guard let count = Int(fields[3]), count > 0 else { return nil }
            self.count = count
        } else {
            self.count = nil
        }
    }

    private static func shares(_ text: String) -> [Share]? {
        let simple: Set<Operation> = [.put, .get, .head, .copy]
        var shares: [Share] = []
        for part in text.split(separator: "+", omittingEmptySubsequences: false) {
            let pair = part.split(separator: "=")
            guard pair.count == 2, let weight = Int(pair[1]), (1...1_000).contains(weight),
                let operation = Operation(rawValue: String(pair[0])), simple.contains(operation)
            else { return nil }
            shares.append(Share(operation: operation, weight: weight))
        }
        return shares
    }
}
