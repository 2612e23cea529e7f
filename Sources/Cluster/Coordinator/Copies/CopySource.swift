import ChunkClient
import Manifests
import MetadataClient
import NIOCore
package import ObjectStore
import StoreModel

/// Looks up the source of a copy, and maps "not found" errors to their source variants.
extension VersionArchive {
    func sourceVersion(_ name: VersionName?, of source: ObjectLocation) async throws(ClusterError) -> Version {
        do throws(ClusterError) {
            return try await self.version(name, of: source)
        } catch { throw error.ofSource }
    }
}

extension ClusterError {
    package var ofSource: ClusterError {
        switch self.code {
        case .bucketNotFound: ClusterError(.sourceBucketNotFound)
        case .objectNotFound: ClusterError(.sourceNotFound)
        case .versionIsMarker: ClusterError(.sourceIsMarker)
        default: self
        }
    }
}

extension ManifestStore {
    /// The result of `read`, which reads the lists of a manifest; nil if they are gone.
    static func unlessGone<Value>(_ read: () async throws(ClusterError) -> Value?) async throws(ClusterError) -> Value?
    {
        do throws(ClusterError) {
            return try await read()
        } catch {
            if error.code == .dataUnavailable { return nil }
            throw error
        }
    }

    /// The content of a version that is not inline, with all its segments.
    ///
    /// - Returns: nil if it is gone.
    func content(of version: Version) async throws(ClusterError) -> SharedContent? {
        try await Self.unlessGone { () throws(ClusterError) in
            SharedContent(of: version, segments: try await self.segments(of: version))
        }
    }

    /// The digests of a range of a version that follow from what is stored.
    ///
    /// - Returns: nil if the content is gone.
    func digests(
        of range: Range<UInt64>,
        in version: Version,
        by checksums: CopyChecksums
    ) async throws(ClusterError) -> RangeDigests? {
        try await Self.unlessGone { () throws(ClusterError) in
            RangeDigests(of: range, in: version, parts: try await self.parts(of: version), by: checksums)
        }
    }
}

/// The bytes of an object as a body; ends with `cancelled` once the copy is stopped.
struct ObjectBody: BodySource {
    let reader: any BodyReader
    let progress: CopyProgress

    func next() async throws -> ByteBuffer? {
        try self.progress.check()
        return try await self.reader.next()
    }
}

extension ObjectLocation {
    /// Describes a version of this key as the source of a copy.
    func copySource(of version: Version) -> CopiedObject? {
        CopiedObject(version, at: self.name.key, in: self.name.bucket.name)
    }
}
