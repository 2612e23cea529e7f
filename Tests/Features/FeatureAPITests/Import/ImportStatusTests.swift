import AdminAPI
import ImportAPI
import Testing

struct ImportStatusTests {
    @Test("A status that cannot read the imports differs from one without imports")
    func unreadableImports() {
        #expect(ImportReport.warnings(about: []).isEmpty)
        #expect(ImportReport.warnings(about: nil).map(\.cure) == ["triolet import status"])
    }
}
