/// The name of a bucket on the command line.
package enum BucketArgument {
    /// The name in `photos`, `s3://photos` or `s3://photos/`; the node checks that it is valid.
    package static func name(_ text: String) -> String {
        guard text.hasPrefix("s3://") else { return text }
        let name = text.dropFirst("s3://".count)
        return String(name.hasSuffix("/") ? name.dropLast() : name)
    }
}
