/// The parts of a ListObjectsV2 response that the load generator verifies.
struct ListedPage {
    /// In the order of the response; the generator's keys need no XML escapes.
    let keys: [String]
    let prefixes: [String]
    /// The continuation token; nil on the last page.
    let next: String?

    init(_ document: [UInt8]) throws(LoadError) {
        var keys: [String] = []
        var prefixes: [String] = []
        var next: String?
        var isTruncated = false
        var isInPrefixes = false
        var index = 0
        while let open = document[index...].firstIndex(of: 0x3C) {
            guard let close = document[open...].firstIndex(of: 0x3E) else { break }
            let name = document[(open + 1)..<close].prefix { $0 != 0x20 }
            index = close + 1
            func text() -> String {
                String(decoding: document[index...].prefix { $0 != 0x3C }, as: UTF8.self)
            }
            switch name.count {
            case 3 where name.elementsEqual("Key".utf8): keys.append(text())
            case 6 where isInPrefixes && name.elementsEqual("Prefix".utf8): prefixes.append(text())
            case 11 where name.elementsEqual("IsTruncated".utf8): isTruncated = text() == "true"
            case 14 where name.elementsEqual("CommonPrefixes".utf8): isInPrefixes = true
            case 15 where name.elementsEqual("/CommonPrefixes".utf8): isInPrefixes = false
            case 21 where name.elementsEqual("NextContinuationToken".utf8): next = text()
            default: break
            }
        }
        if isTruncated, next == nil {
            throw LoadError("a truncated list has no NextContinuationToken")
        }
        self.keys = keys
        self.prefixes = prefixes
        self.next = isTruncated ? next : nil
    }
}

/// The text of the first element with this name.
func element(_ name: String, in text: String) -> String? {
    guard let open = text.utf8.range(of: "<\(name)>"),
        let close = text.utf8.range(of: "</\(name)>", from: open.upperBound)
    else { return nil }
    return String(text[open.upperBound..<close.lowerBound])
}

extension String.UTF8View {
    /// Searches bytes: a search for characters took half of a client's CPU for a copy.
    func range(of tag: String, from start: Index? = nil) -> Range<Index>? {
        let rest = self[(start ?? self.startIndex)...]
        let found = rest.indices.first {
            rest[$0] == tag.utf8.first && rest[$0...].starts(with: tag.utf8)
        }
        return found.map { $0..<self.index($0, offsetBy: tag.utf8.count) }
    }
}
