/// The name of a bucket on the command line.
package enum BucketArgument {
    /// Extracts the bucket's name from `photos`, `s3://photos` or `s3://photos/`.
    ///
    /// The node checks later that the name is valid.
    package static func name(_ text: String) -> String {
        guard text.hasPrefix("s3://") else { return text }
        let name = text.dropFirst("s3://".count)
        return String(name.hasSuffix("/") ? name.dropLast() : name)
    }
}
