package import StoreModel

/// The id of a copy on the node that coordinates it.
package struct CopyID: Hashable, Sendable, CustomStringConvertible {
    package let value: UInt64

    package init(value: UInt64) { self.value = value }

    /// 16 hexadecimal digits.
    package var description: String {
        let digits = String(self.value, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }
}

/// The progress or result of a copy, for operators.
package struct CopyReport: Hashable, Sendable {
    package enum State: String, Hashable, Sendable {
        case running
        /// The client has disconnected, and the copy is being discarded.
        case stopping
        case done
        case failed
        case cancelled
    }

    /// What one node has stored for the target.
    package struct Share: Hashable, Sendable {
        package let node: NodeID
        /// Chunk replicas.
        package var copies = 0
        /// Stored bytes received from other nodes.
        package var bytesMoved: UInt64 = 0

        package init(node: NodeID) { self.node = node }
    }

    package let id: CopyID
    package let source: ObjectName
    package let target: ObjectName
    /// Nil if the target is a whole object.
    package let part: PartNumber?
    /// Never `automatic`; nil until the source has been read.
    package var mode: CopyRequest.Mode?
    package var state = State.running
    /// Chunks to be pulled; 0 until the source has been read, and for a copy by reference.
    package var chunks = 0
    package var chunksDone = 0
    /// Size of the content, in bytes.
    package var bytes: UInt64 = 0
    package var bytesDone: UInt64 = 0
    /// Retries of chunks.
    package var retries = 0
    /// Sorted by node.
    package var shares: [Share] = []
    /// Microseconds since 1970.
    package let started: UInt64
    /// How long the copy has taken so far, or took.
    package var age: Duration = .zero
    /// Why it failed.
    package var failure: ClusterError.Code?

    package init(_ id: CopyID, of source: ObjectName, to target: ObjectName, part: PartNumber?, started: UInt64) {
        self.id = id
        self.source = source
        self.target = target
        self.part = part
        self.started = started
    }

    /// Stored bytes sent between nodes.
    package var bytesMoved: UInt64 { self.shares.reduce(0) { $0 + $1.bytesMoved } }
}
