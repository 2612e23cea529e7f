/// Stored objects of one size, for workloads that read or copy them.
struct ObjectSet: Sendable {
    /// Keys are spread over this number of folders.
    private static let folders = 64

    let bucket: String
    /// Common prefix of all keys.
    let prefix: String
    /// Bytes of each object.
    let size: UInt64
    var count: Int
    /// The only object, if it has another name and content.
    var only: (path: String, content: Content)?

    /// The path of object `number`, from 0.
    func path(_ number: Int) -> String {
        self.only?.path ?? "\(self.bucket)/\(self.key(number))"
    }

    func content(_ number: Int) -> Content {
        self.only?.content ?? Content(key: self.key(number), size: self.size)
    }

    private func key(_ number: Int) -> String {
        let digits = String(number)
        let padding = String(repeating: "0", count: max(0, 8 - digits.count))
        return "\(self.prefix)/\(number % Self.folders)/\(padding)\(digits)"
    }

    func checksums(_ pool: ContentPool) -> [UInt32] {
        (0..<self.count).map { pool.checksum(of: self.content($0)) }
    }
}
