import AdminAPI
import Testing

@testable import Administration

struct ImportStatusTests {
    @Test("A status that cannot read the imports differs from one without imports")
    func unreadableImports() {
        var report = StatusReport()
        report.addImports([])
        #expect(report.warnings.isEmpty)
        report.addImports(nil)
        #expect(report.warnings.map(\.cure) == ["triolet import status"])
    }
}
