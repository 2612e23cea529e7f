extension ObjectMetadata {
    /// The names under which clients note a digest of the content; `md5chksum` is rclone's.
    private static let digestNames: Set<String> = [
        "md5chksum", "md5", "content-md5", "sha1", "sha256", "content-sha256", "sha512",
    ]
    /// Under such a name s3cmd notes `md5:HEX` among a file's owner, mode and times, with slashes between them.
    private static let attributesSuffix = "-attrs"

    /// The metadata for other bytes: clients that find a digest of the old ones call the object corrupt.
    package var withoutDigests: ObjectMetadata {
        var metadata = self
        metadata.user = self.user.compactMap { item in
            guard item.name.hasSuffix(Self.attributesSuffix) else {
                return Self.digestNames.contains(item.name) ? nil : item
            }
            let kept = item.value.split(separator: "/", omittingEmptySubsequences: false).filter {
                !$0.hasPrefix("md5:")
            }
            return kept.isEmpty ? nil : NamedValue(name: item.name, value: kept.joined(separator: "/"))
        }
        return metadata
    }
}
