/// Sizes of a set of registers, such as those of a bucket.
///
///     eight counts, u64 each, in the order of the properties
///
/// Bytes are logical: a copy by reference counts in full, and neither replicas nor compression count. Arithmetic wraps,
/// since counts come from other nodes.
///
/// Source: docs/protocol/sizes.md.
package struct Usage: Hashable, Sendable, BinaryRecord, AdditiveArithmetic {
    package static let zero = Usage()

    /// Current versions.
    package var objects: Int64 = 0
    package var bytes: Int64 = 0
    /// Noncurrent versions.
    package var oldVersions: Int64 = 0
    package var oldBytes: Int64 = 0
    /// Open multipart uploads.
    package var uploads: Int64 = 0
    package var uploadBytes: Int64 = 0
    /// Content that these registers own: inline, or in the local chunks of a sealed manifest.
    package var ownedBytes: Int64 = 0
    /// Delete markers, current or not.
    package var markers: Int64 = 0

    package init() {}

    package init(from reader: inout ByteReader) throws(RecordError) {
        func count() throws(RecordError) -> Int64 { Int64(bitPattern: try reader.read()) }
        self.objects = try count()
        self.bytes = try count()
        self.oldVersions = try count()
        self.oldBytes = try count()
        self.uploads = try count()
        self.uploadBytes = try count()
        self.ownedBytes = try count()
        self.markers = try count()
    }

    package func encode(into writer: inout ByteWriter) {
        for count in [
            self.objects, self.bytes, self.oldVersions, self.oldBytes, self.uploads, self.uploadBytes, self.ownedBytes,
            self.markers,
        ] {
            writer.write(UInt64(bitPattern: count))
        }
    }

    package static func + (left: Self, right: Self) -> Self { left.combined(with: right, by: &+) }

    package static func - (left: Self, right: Self) -> Self { left.combined(with: right, by: &-) }

    /// The median of each count among the replicas of the same registers; the larger of two.
    ///
    /// - Precondition: there is a replica.
    package init(medianOf replicas: [Usage]) {
        // Sorts all counts at once, by exchanges of neighbours.
        var sorted = replicas
        for end in sorted.indices.dropFirst().reversed() {
            for index in 0..<end {
                let left = sorted[index]
                let right = sorted[index + 1]
                sorted[index] = left.combined(with: right, by: min)
                sorted[index + 1] = left.combined(with: right, by: max)
            }
        }
        self = sorted[sorted.count / 2]
    }

    private func combined(with other: Self, by combine: (Int64, Int64) -> Int64) -> Self {
        var result = self
        result.objects = combine(self.objects, other.objects)
        result.bytes = combine(self.bytes, other.bytes)
        result.oldVersions = combine(self.oldVersions, other.oldVersions)
        result.oldBytes = combine(self.oldBytes, other.oldBytes)
        result.uploads = combine(self.uploads, other.uploads)
        result.uploadBytes = combine(self.uploadBytes, other.uploadBytes)
        result.ownedBytes = combine(self.ownedBytes, other.ownedBytes)
        result.markers = combine(self.markers, other.markers)
        return result
    }
}

// MARK: - Records

extension Usage {
    /// The usage of one register with a whole value; a record that cannot be decoded has none.
    package init(of key: RegisterKey, _ value: RegisterValue?) {
        assert(value?.detachedList == nil, "The value is whole.")
        self = value?.body.flatMap { try? Self(of: key, body: $0) } ?? .zero
    }

    private init(of key: RegisterKey, body: [UInt8]) throws(RecordError) {
        self.init()
        switch key {
        case .object: self = try RecordOutline(of: body).usage()
        case .upload: self.uploads = try UploadRecord(decoding: body).isClosed ? 0 : 1
        case .part: self.uploadBytes = Int64(try PartRecord(decoding: body).countedBytes)
        case .manifest(let manifest): self.ownedBytes = try Self.ownedBytes(of: manifest, in: body)
        case .deadLetter: self.objects = 1
        case .bucket, .layout, .accessKeys, .quotas, .jobs, .signOuts, .clusterKeys, .servers: break
        }
    }

    /// Reads the segments of a manifest's record only: each copy changes its references.
    private static func ownedBytes(of manifest: ManifestID, in body: [UInt8]) throws(RecordError) -> Int64 {
        var reader = ByteReader(body.dropFirst())
        guard try reader.read(UInt8.self) == ManifestRecord.State.sealed.rawValue else { return 0 }
        _ = try StorageClass(from: &reader)
        var bytes: Int64 = 0
        for _ in 0..<(try reader.read(UInt32.self)) {
            let run = try SegmentRun(from: &reader)
            if run.manifest == manifest { bytes &+= Int64(truncatingIfNeeded: run.length) }
        }
        return bytes
    }
}
