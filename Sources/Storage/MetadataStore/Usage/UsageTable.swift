import StoreModel

/// The sizes of a node's rows, by partition and bucket.
///
///     for each partition of the ring: manifests | list of (bucket | usage) | list of (bucket |
///     upload id | usage)
struct UsageTable: Hashable, Sendable, BinaryRecord {
    /// Maximum number of entries in a checkpoint: 16 MB.
    static let storedEntriesMax = 200_000

    private struct UploadName: Hashable {
        let bucket: BucketID
        let id: UploadID
    }

    /// Without entries that are zero.
    private struct Partition: Hashable {
        var manifests = Usage.zero
        var objects: [BucketID: Usage] = [:]
        /// Apart, since the parts of a closed upload stay until garbage collection.
        var uploads: [UploadName: Usage] = [:]
    }

    private var partitions = [Partition](repeating: Partition(), count: Limit.partitions)

    init() {}

    var entries: Int { self.partitions.reduce(0) { $0 + $1.objects.count + $1.uploads.count } }

    mutating func add(_ usage: Usage, to key: RegisterKey) {
        func add(to sum: inout Usage?) {
            let new = (sum ?? .zero) + usage
            sum = new == .zero ? nil : new
        }
        guard usage != .zero, let index = key.partition.index else { return }
        switch key {
        case .object(let bucket, _): add(to: &self.partitions[index].objects[bucket])
        case .upload(let bucket, _, let id), .part(let bucket, _, let id, _):
            add(to: &self.partitions[index].uploads[UploadName(bucket: bucket, id: id)])
        case .manifest: self.partitions[index].manifests += usage
        case .deadLetter(let event):
            add(to: &self.partitions[index].objects[event.subscription.account])
        case .bucket, .layout, .accessKeys, .quotas, .jobs, .signOuts, .clusterKeys, .servers: break
        }
    }

    mutating func remove(_ partition: PartitionID) {
        if let index = partition.index { self.partitions[index] = Partition() }
    }

    /// The sizes of each bucket in some partitions together, and then those of their manifests.
    func sizes(of buckets: [BucketID], in partitions: [PartitionID]) -> [Usage] {
        var sizes = [Usage](repeating: .zero, count: buckets.count + 1)
        let places = Dictionary(zip(buckets, buckets.indices)) { first, _ in first }
        for partition in partitions.compactMap(\.index).map({ self.partitions[$0] }) {
            sizes[buckets.count] += partition.manifests
            for place in buckets.indices {
                sizes[place] += partition.objects[buckets[place]] ?? .zero
            }
            for (name, usage) in partition.uploads {
                if usage.uploads > 0, let place = places[name.bucket] { sizes[place] += usage }
            }
        }
        return sizes
    }

    init(from reader: inout ByteReader) throws(RecordError) {
        for index in self.partitions.indices {
            var partition = Partition(manifests: try Usage(from: &reader))
            for _ in 0..<(try reader.read(UInt32.self)) {
                let bucket = try BucketID(from: &reader)
                partition.objects[bucket] = try Usage(from: &reader)
            }
            for _ in 0..<(try reader.read(UInt32.self)) {
                let name = UploadName(bucket: try BucketID(from: &reader), id: try UploadID(from: &reader))
                partition.uploads[name] = try Usage(from: &reader)
            }
            self.partitions[index] = partition
        }
    }

    func encode(into writer: inout ByteWriter) {
        for partition in self.partitions {
            partition.manifests.encode(into: &writer)
            writer.writeList(partition.objects.sorted { $0.key < $1.key }) {
                $1.key.encode(into: &$0)
                $1.value.encode(into: &$0)
            }
            writer.writeList(partition.uploads.sorted { ($0.key.bucket, $0.key.id) < ($1.key.bucket, $1.key.id) }) {
                $1.key.bucket.encode(into: &$0)
                $1.key.id.encode(into: &$0)
                $1.value.encode(into: &$0)
            }
        }
    }
}
