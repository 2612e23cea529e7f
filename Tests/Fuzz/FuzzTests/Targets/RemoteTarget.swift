import ObjectStore
import S3Protocol
import StoreModel

@testable import S3Client
@testable import S3Gateway

/// The answers of another store: the input is a list, or the headers of an object.
enum RemoteTarget {
    /// A list loses no key, and all that is read of an object fits into a record.
    static func check(_ bytes: [UInt8]) throws {
        if let list = try? ListDocument(XMLNode(parsing: bytes, limits: .remote)) {
            let keys = RemoteBucket.keys(of: list.entries)
            try require(keys.count == Set(list.entries.map(\.name)).count, "a key is lost")
            try require(keys.allSatisfy { !$0.versions.isEmpty }, "a key has no version")
            _ = (list.lastName, try? list.nextKey)
            let names = try? list.orderedNames(for: RemoteQuery(includesVersions: false))
            try require(
                names?.allSatisfy { ObjectKey($0.name) != nil } != false,
                "a client would get a name that is not valid"
            )
        }
        var input = FuzzInput(bytes)
        var headers: [HeaderField] = []
        while !input.rest.isEmpty { headers.append(HeaderField(input.line(), input.line())) }
        guard let object = try? RemoteObject(headers) else { return }
        let version = Version(
            id: VersionID(high: 0, low: 0),
            etag: object.etag ?? "",
            size: object.size,
            modified: object.modified,
            checksums: [object.checksum].compactMap(\.self),
            content: .inline([]),
            attributes: object.attributes
        )
        try require((try? Version(decoding: version.encoded)) == version, "the version cannot be decoded")
    }
}
