package import NIOHTTP1

/// Tests that run for every request: `==` of methods compares their names as strings.
extension HTTPMethod {
    package var isHead: Bool { if case .HEAD = self { true } else { false } }
    package var isOptions: Bool { if case .OPTIONS = self { true } else { false } }
    var isConnect: Bool { if case .CONNECT = self { true } else { false } }

    /// GET or HEAD.
    package var isRead: Bool { if case .GET = self { true } else { self.isHead } }
}
