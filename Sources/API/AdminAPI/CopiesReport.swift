/// Copies in progress and recent copies of a node: `GET /v1/copies`.
package struct CopiesReport: Hashable, Sendable, Codable {
    /// Copies in progress, oldest first, then finished ones, latest first.
    package var copies: [Copy]

    package init(copies: [Copy]) { self.copies = copies }

    /// One copy: `GET /v1/copies/{id}`.
    package struct Copy: Hashable, Sendable, Codable {
        package enum State: String, Hashable, Sendable, Codable, CaseIterable {
            case running
            /// The client has disconnected; chunks written so far are being discarded.
            case stopping
            case done
            case failed
            case cancelled

            package var isEnd: Bool {
                switch self {
                case .running, .stopping: false
                case .done, .failed, .cancelled: true
                }
            }
        }

        /// One node's share of the target.
        package struct Node: Hashable, Sendable, Codable {
            package var id: String
            package var name: String
            /// Replicas of chunks stored.
            package var chunks: Int
            /// Stored bytes pulled from other nodes.
            package var bytesMoved: UInt64

            package init(id: String, name: String, chunks: Int, bytesMoved: UInt64) {
                self.id = id
                self.name = name
                self.chunks = chunks
                self.bytesMoved = bytesMoved
            }
        }

        package var id: String
        /// Bucket and key.
        package var source: String
        package var target: String
        /// Part number of a multipart upload; null for a whole object.
        package var part: Int?
        /// `reference` or `independent`; null before the source is read.
        package var mode: String?
        package var state: State
        /// Chunks to write, and those that have all their replicas.
        package var chunks = 0
        package var chunksDone = 0
        /// Content of the target, and the part that is complete.
        package var bytes: UInt64 = 0
        package var bytesDone: UInt64 = 0
        /// Stored bytes sent between nodes.
        package var bytesMoved: UInt64 = 0
        /// Retries of chunks.
        package var retries = 0
        package var nodes: [Node] = []
        /// In seconds since 1970.
        package var started: Double = 0
        package var ageSeconds: Double = 0
        /// Error code of a failed copy.
        package var error: String?

        package init(id: String, source: String, target: String, state: State) {
            self.id = id
            self.source = source
            self.target = target
            self.state = state
        }
    }

    /// Copies whose id has this prefix.
    package func copies(_ id: String) -> [Copy] {
        self.copies.filter { $0.id.hasPrefix(id.lowercased()) }
    }
}
