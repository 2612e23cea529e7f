/// Suggests a valid name for a misspelled one.
package enum NearestName {
    /// Returns the name among `names` that is most like `name`; nil if more than a third of the characters differ.
    package static func of(_ name: String, among names: [String]) -> String? {
        let scored = names.map { (name: $0, distance: self.distance(name, $0)) }
        guard let best = scored.min(by: { ($0.distance, $0.name) < ($1.distance, $1.name) }) else { return nil }
        return best.distance <= max(2, name.count / 3) ? best.name : nil
    }

    /// Levenshtein distance: insertions, deletions and replacements.
    ///
    /// - Complexity: the product of the lengths.
    static func distance(_ left: String, _ right: String) -> Int {
        let left = Array(left.utf8)
        let right = Array(right.utf8)
        var row = Array(0...right.count)
        for (line, character) in left.enumerated() {
            var diagonal = row[0]
            row[0] = line + 1
            for (column, other) in right.enumerated() {
                let replaced = diagonal + (character == other ? 0 : 1)
                diagonal = row[column + 1]
                row[column + 1] = min(replaced, row[column] + 1, row[column + 1] + 1)
            }
        }
        return row[right.count]
    }
}
