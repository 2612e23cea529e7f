import PeerProtocol
import Placement
import StoreModel

/// The rows of all nodes in one round of a listing, merged in order of keys.
struct ListingRound {
    /// A row of one node: the index of the node's answer, and the row's index in it.
    struct Place {
        let answer: Int
        let row: Int
    }

    private struct Answer {
        let node: NodeID
        let rows: [ScannedRow]
        let switchBallot: Ballot
    }

    /// The layout of all answers.
    let layout: Layout
    /// All answers are complete up to this name; nil if they are complete.
    let horizon: [UInt8]?
    private let answers: [Answer]
    /// In order of keys, those of one key in order of accepted ballots.
    private let places: [Place]
    /// For each key the range of its rows in ``places``.
    let keys: [Range<Int>]
    /// Whether the nodes that have replied are a majority of each replica set.
    private let isMajority: Bool

    /// Merges the rows of all answers, up to the first horizon among them.
    ///
    /// - Parameters:
    ///   - pages: The answers.
    ///   - layout: The layout of all answers.
    ///   - isMajority: Whether the nodes are a majority of each replica set.
    ///   - name: The name by which a page is continued after a key.
    init(_ pages: [(node: NodeID, page: ScanPage)], by layout: Layout, isMajority: Bool, name: (RegisterKey) -> [UInt8])
    {
        let horizon = pages.compactMap(\.page.next).min { $0.lexicographicallyPrecedes($1) }
        let answers = pages.map {
            Answer(node: $0.node, rows: $0.page.rows, switchBallot: $0.page.switchBallot)
        }
        self.layout = layout
        self.horizon = horizon
        self.answers = answers
        var lists = answers.indices.map { Self.places(of: $0, in: answers, to: horizon, name) }
        // Merge neighbours until one list is left.
        while lists.count > 1 {
            lists = stride(from: 0, to: lists.count, by: 2).map { first in
                guard first + 1 < lists.count else { return lists[first] }
                return Self.merge(lists[first], lists[first + 1], answers)
            }
        }
        let places = lists.first ?? []
        var keys: [Range<Int>] = []
        keys.reserveCapacity(places.count / max(1, answers.count) + 1)
        var start = 0
        for index in places.indices.dropFirst()
        where Self.key(places[index], answers: answers) != Self.key(places[start], answers: answers) {
            keys.append(start..<index)
            start = index
        }
        if !places.isEmpty { keys.append(start..<places.count) }
        self.places = places
        self.keys = keys
        self.isMajority = isMajority
    }

    /// The rows of one answer up to the horizon, in order.
    private static func places(
        of answer: Int,
        in answers: [Answer],
        to horizon: [UInt8]?,
        _ name: (RegisterKey) -> [UInt8]
    ) -> [Place] {
        let rows = answers[answer].rows
        var places: [Place] = []
        places.reserveCapacity(rows.count)
        var isInOrder = true
        for index in rows.indices {
            if let horizon, horizon.lexicographicallyPrecedes(name(rows[index].key)) {
                continue
            }
            if let last = places.last, !(rows[last.row].key < rows[index].key) {
                isInOrder = false
            }
            places.append(Place(answer: answer, row: index))
        }
        if !isInOrder { places.sort { Self.precedes($0, $1, answers) } }
        return places
    }

    private static func key(_ place: Place, answers: [Answer]) -> RegisterKey {
        answers[place.answer].rows[place.row].key
    }

    private static func precedes(_ left: Place, _ right: Place, _ answers: [Answer]) -> Bool {
        let left = answers[left.answer].rows[left.row]
        let right = answers[right.answer].rows[right.row]
        if left.key == right.key { return left.accepted < right.accepted }
        return left.key < right.key
    }

    private static func merge(_ left: [Place], _ right: [Place], _ answers: [Answer]) -> [Place] {
        var merged: [Place] = []
        merged.reserveCapacity(left.count + right.count)
        var first = 0
        var second = 0
        while first < left.count, second < right.count {
            if Self.precedes(right[second], left[first], answers) {
                merged.append(right[second])
                second += 1
            } else {
                merged.append(left[first])
                first += 1
            }
        }
        merged += left[first...]
        merged += right[second...]
        return merged
    }

    func row(_ place: Place) -> ScannedRow { self.answers[place.answer].rows[place.row] }

    /// The key with this index in ``keys``.
    func key(_ index: Int) -> RegisterKey {
        Self.key(self.places[self.keys[index].lowerBound], answers: self.answers)
    }

    /// All rows of the key.
    func rows(_ index: Int) -> some Sequence<ScannedRow> {
        self.places[self.keys[index]].lazy.map { self.row($0) }
    }

    /// The answers, each up to the horizon at least.
    var pages: [(node: NodeID, page: ScanPage)] {
        self.answers.map {
            ($0.node, ScanPage(rows: $0.rows, next: self.horizon, switchBallot: $0.switchBallot))
        }
    }

    /// The newest rows of keys without agreement, where these are deleted.
    var disputedTombstones: [ScannedRow] {
        self.keys.indices.compactMap { index in
            let newest = self.row(self.places[self.keys[index].upperBound - 1])
            return newest.content == .deleted && self.agreed(index) == nil ? newest : nil
        }
    }

    /// Whether a node has a live row of the key.
    func mayExist(_ index: Int) -> Bool {
        self.rows(index).contains { if case .live = $0.content { true } else { false } }
    }

    /// Whether a majority of the key's replicas cannot decode their rows.
    func isCorrupt(_ index: Int) -> Bool {
        let nodes = self.places[self.keys[index]].filter { !self.isSound($0) }.map {
            self.answers[$0.answer].node
        }
        return self.layout.quorumSets(of: self.key(index).partition).contains {
            Self.isMajority(nodes, of: $0)
        }
    }

    /// A row of the key that a majority of its replicas has; nil if no majority agrees.
    func agreed(_ index: Int) -> Place? {
        let places = self.places[self.keys[index]]
        if self.isMajority, places.count == self.answers.count, let first = places.first,
            places.allSatisfy({ self.isSound($0) && self.agree($0, first) })
        {
            return first
        }
        let sets = self.layout.quorumSets(of: self.key(index).partition)
        let sound = places.filter { self.isSound($0) }
        return sound.first { candidate in
            let agreeing = sound.filter { self.agree($0, candidate) }
            let nodes = agreeing.map { self.answers[$0.answer].node }
            if sets.allSatisfy({ Self.isMajority(nodes, of: $0) }) { return true }
            // What the old replicas had chosen before the change needs no new one (rule L6).
            let early = agreeing.filter {
                self.row($0).accepted < self.answers[$0.answer].switchBallot
            }
            return Self.isMajority(early.map { self.answers[$0.answer].node }, of: sets[0])
        }
    }

    #if INJECTED_BUGS
    /// A row of the key, whatever the other replicas have.
    func firstSound(_ index: Int) -> Place? {
        self.places[self.keys[index]].first { self.isSound($0) }
    }
    #endif

    private func isSound(_ place: Place) -> Bool {
        if case .corrupt = self.answers[place.answer].rows[place.row].content { return false }
        return true
    }

    private func agree(_ left: Place, _ right: Place) -> Bool {
        self.answers[left.answer].rows[left.row].accepted == self.answers[right.answer].rows[right.row].accepted
    }

    static func isMajority(_ answered: [NodeID], of set: [NodeID]) -> Bool {
        set.count { answered.contains($0) } > set.count / 2
    }
}
