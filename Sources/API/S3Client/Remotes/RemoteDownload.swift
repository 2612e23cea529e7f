import Cryptography
import NIOCore
import ObjectStore
import S3Protocol
import StoreModel
import Wire

/// A range of an object of another store; a download that breaks continues where it was.
actor RemoteRange: BodySource {
    /// The number of bytes that a resumed download must deliver before it may be resumed again.
    ///
    /// This prevents endless retries against a store that keeps breaking the connection. The minimum does not apply to
    /// the first interruption of a download.
    private static let progressBytesMin: UInt64 = 64 << 10

    private let object: RemoteObject
    private let place: RemoteBucket.Place
    private let end: UInt64
    private var response: S3Stream?
    private var offset: UInt64
    private var continuesFrom: UInt64 = 0

    /// Creates the reader of a range.
    ///
    /// If no `response` for the range is given, the first read sends the request.
    init(
        _ range: Range<UInt64>,
        of object: RemoteObject,
        at place: RemoteBucket.Place,
        from response: S3Stream? = nil
    ) {
        precondition(response != nil || !range.isEmpty, "An empty range cannot be requested.")
        self.object = object
        self.place = place
        self.offset = range.lowerBound
        self.end = range.upperBound
        self.response = response
    }

    func next() async throws -> ByteBuffer? {
        while true {
            let response = if let response = self.response { response } else { try await self.requestRest() }
            do {
                guard let buffer = try await response.next() else { return nil }
                self.response = response
                self.offset += UInt64(buffer.readableBytes)
                if buffer.readableBytes > 0 { return buffer }
            } catch {
                guard self.object.etag != nil, self.offset >= self.continuesFrom, self.offset < self.end,
                    !Task.isCancelled
                else { throw RemoteError(after: error) }
                self.continuesFrom = self.offset + Self.progressBytesMin
                self.response = nil
            }
        }
    }

    private func requestRest() async throws(RemoteError) -> S3Stream {
        let range = "\(self.offset)-\(self.end - 1)"
        let etag = self.object.etag ?? ""
        let response = try await self.place.send(
            .get,
            headers: [HeaderField("range", "bytes=\(range)"), HeaderField("if-match", "\"\(etag)\"")]
        )
        if response.isTransientError { throw await response.failure().error }
        // Some stores ignore the condition or the range of a request, so the response's ETag and range are checked.
        let headers = response.headers
        let size = self.object.size
        let hasRange =
            response.status == 206
            ? headers.first("content-range") == "bytes \(range)/\(size)"
            : response.status == 200 && self.end - self.offset == size
        guard hasRange, RemoteObject.etag(in: headers.first("etag")) == etag,
            headers.first("last-modified") == self.object.modified.calendarTime.httpDate
        else {
            throw RemoteError(
                .sourceUnavailable,
                "its answer (\(response.status)) is not bytes \(range) of the same object"
            )
        }
        return response
    }
}

/// The whole content of an object of another store, with its digests.
actor RemoteDownload: RemoteContent {
    let object: RemoteObject
    let partSizes: [UInt64]
    private let body: RemoteRange
    private var digests: ContentDigests

    init(of object: RemoteObject, at place: RemoteBucket.Place, partSizes: [UInt64], from response: S3Stream) {
        self.object = object
        self.partSizes = partSizes
        self.body = RemoteRange(0..<object.size, of: object, at: place, from: response)
        self.digests = ContentDigests(by: object.checksum?.algorithm, partSizes: partSizes)
    }

    func next() async throws -> ByteBuffer? {
        guard let buffer = try await self.body.next() else { return nil }
        self.digests.update(buffer)
        return buffer
    }

    func checksumsAtEnd() -> [Checksum] { self.digests.checksums(confirming: self.object.checksum) }

    func partsAtEnd() -> (list: PartList, etag: String)? {
        let parts = self.digests.parts
        guard parts.count == self.partSizes.count, let list = PartList(parts) else { return nil }
        let digest = Digest.md5(of: parts.flatMap { Hexadecimal.bytes($0.etag) ?? [] })
        return (list, "\(Hexadecimal.text(digest))-\(parts.count)")
    }
}

/// Computes the ETag and the checksums that a body would have if it were uploaded in the given parts; pure.
private struct ContentDigests {
    /// The checksum algorithms to compute: that of the source's checksum if it is not CRC64NVME, and then CRC64NVME.
    private let algorithms: [Checksum.Algorithm]
    private var sizesLeft: ArraySlice<UInt64>
    private let hasParts: Bool
    /// The checksums of the current part, or of the whole content if the content has no parts.
    private var running: [RunningChecksum]
    private var md5 = RunningChecksum(.md5)
    private var partBytes: UInt64 = 0
    /// The checksum of the whole of a multipart content.
    ///
    /// It is needed for an algorithm whose value cannot be derived from the checksums of the parts.
    private var whole: RunningChecksum?
    private(set) var parts: [PartList.Part] = []

    init(by algorithm: Checksum.Algorithm?, partSizes: [UInt64]) {
        self.algorithms = [algorithm == .crc64nvme ? nil : algorithm, .crc64nvme].compactMap(\.self)
        self.sizesLeft = partSizes[...]
        self.hasParts = !partSizes.isEmpty
        self.running = self.algorithms.map(RunningChecksum.init)
        if let algorithm, self.hasParts, !ComposedChecksum.isLinear(algorithm) {
            self.whole = RunningChecksum(algorithm)
        }
    }

    mutating func update(_ buffer: ByteBuffer) {
        var rest = buffer
        while rest.readableBytes > 0 {
            let room = (self.sizesLeft.first ?? .max) - self.partBytes
            guard let slice = rest.readSlice(length: min(rest.readableBytes, Int(clamping: room))) else { return }
            unsafe slice.withUnsafeReadableBytes { bytes in
                for index in self.running.indices { unsafe self.running[index].update(bytes) }
                if self.hasParts { unsafe self.md5.update(bytes) }
                unsafe self.whole?.update(bytes)
            }
            self.partBytes += UInt64(slice.readableBytes)
            while self.partBytes == self.sizesLeft.first { self.endPart() }
        }
    }

    private mutating func endPart() {
        guard let number = PartNumber(self.parts.count + 1) else {
            preconditionFailure("The parts of an object are bounded.")
        }
        self.parts.append(
            PartList.Part(
                number: number,
                size: self.sizesLeft.removeFirst(),
                etag: Hexadecimal.text(self.md5.value),
                checksum: self.running[0].checksum,
                crc64: self.running.last?.checksum
            )
        )
        self.running = self.algorithms.map(RunningChecksum.init)
        self.md5 = RunningChecksum(.md5)
        self.partBytes = 0
    }

    /// Returns the checksums to store: the source's `claimed` checksum if the content matches it, and then the
    /// CRC64NVME.
    func checksums(confirming claimed: Checksum?) -> [Checksum] {
        func composed(
            _ field: KeyPath<PartList.Part, Checksum?>,
            by algorithm: Checksum.Algorithm,
            isComposite: Bool
        ) -> Checksum? {
            ChecksumKind(algorithm, isComposite: isComposite).compose(
                self.parts.map { ($0[keyPath: field]?.value ?? [], $0.size) }
            )
        }
        var candidates: [Checksum?] = [self.running[0].checksum]
        var crc64 = self.running.last?.checksum
        if self.hasParts {
            // For a multipart object, the claimed value is compared with both the full-object checksum and the
            // composite checksum, whichever type the source has declared. Garage returns a composite checksum as if it
            // were the checksum of the whole content.
            candidates =
                [self.whole?.checksum]
                + [false, true].map {
                    composed(\.checksum, by: self.algorithms[0], isComposite: $0)
                }
            crc64 = composed(\.crc64, by: .crc64nvme, isComposite: false)
        }
        let confirmed = candidates.compactMap(\.self).first { $0.value == claimed?.value }
        return [confirmed == crc64 ? nil : confirmed, crc64].compactMap(\.self)
    }
}
