import Synchronization

/// Where the next pass continues in a list that one pass does not finish.
final class ScanPosition: Sendable {
    private let state = Mutex<(marker: [UInt8]?, pages: Int)>((nil, 0))

    /// Nil at the beginning of the list.
    var value: [UInt8]? { self.state.withLock { $0.marker } }

    /// Pages read since the beginning of the list.
    var pages: Int { self.state.withLock { $0.pages } }

    /// Goes on at a stored position, as if the pass had read this many pages.
    func restore(_ value: [UInt8], pages: Int) { self.state.withLock { $0 = (value, pages) } }

    func move(to value: [UInt8]?) {
        self.state.withLock { $0 = (value, value == nil ? 0 : $0.pages + 1) }
    }
}
