import S3Protocol
import Testing

@testable import S3Gateway

/// Markers that clients carry from one page of a list to the next.
struct ListParametersTests {
    private static func start(_ marker: String, _ query: String) throws -> String {
        let parameters = try ListParameters(RequestTarget(parsing: "/b?prefix=p/&\(query)"))
        return String(decoding: parameters.start(Array(marker.utf8)), as: UTF8.self)
    }

    @Test("A marker below a common prefix stands for the prefix")
    func belowPrefix() throws {
        #expect(try Self.start("p/d/x", "delimiter=/") == "p/d/")
        #expect(try Self.start("p/d/", "delimiter=/") == "p/d/")
        #expect(try Self.start("p/x", "delimiter=/") == "p/x")
        #expect(try Self.start("o/d/x", "delimiter=/") == "o/d/x")
        #expect(try Self.start("p/d/x", "delimiter=") == "p/d/x")
        #expect(try Self.start("p/d--e--f", "delimiter=--") == "p/d--")
    }

    @Test(
        "The next page begins after the name at which the last one ended, also within a prefix",
        arguments: ["p/d/x", "p/d/", "p/x", "p/d/é"]
    )
    func next(name: String) throws {
        for delimiter in ["", "/"] {
            let target = try RequestTarget(parsing: "/b?prefix=p/&delimiter=\(delimiter)")
            let (parameters, name) = (try ListParameters(target), Array(name.utf8))
            #expect(parameters.start(parameters.marker(after: name)) == name)
        }
    }
}
