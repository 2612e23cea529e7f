import Coordinator
import ObjectStore
import Testing

/// Markers between the pages of a list.
struct ListMarkerTests {
    private static func start(_ marker: String, _ delimiter: String?) -> String {
        let start = ListMarker.start(
            Array(marker.utf8),
            prefix: Array("p/".utf8),
            delimiter: delimiter.map { Array($0.utf8) }
        )
        return String(decoding: start, as: UTF8.self)
    }

    @Test("A marker below a common prefix stands for the prefix")
    func belowPrefix() {
        #expect(Self.start("p/d/x", "/") == "p/d/")
        #expect(Self.start("p/d/", "/") == "p/d/")
        #expect(Self.start("p/x", "/") == "p/x")
        #expect(Self.start("o/d/x", "/") == "o/d/x")
        #expect(Self.start("p/d/x", nil) == "p/d/x")
    }

    @Test(
        "The next page begins where the last one ended, also within a prefix",
        arguments: ["p/d/x", "p/d/", "p/x", "p/d/é"]
    )
    func next(name: String) {
        for delimiter in [nil, Array("/".utf8)] {
            let (name, prefix) = (Array(name.utf8), Array("p/".utf8))
            let marker = ListMarker.next(name, prefix: prefix, delimiter: delimiter)
            #expect(ListMarker.start(marker, prefix: prefix, delimiter: delimiter) == name)
        }
    }
}
