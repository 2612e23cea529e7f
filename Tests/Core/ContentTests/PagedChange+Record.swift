package import Content
package import Register
package import StoreModel

/// Changes of keys without archive pages, which most tests use.
package protocol RecordChange: PagedChange, RegisterChange {}

extension RecordChange {
    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        var pages = PageSet()
        return try self.apply(to: value, ballot: ballot, pages: &pages)
    }
}

extension EditChange: RecordChange {}
extension ExpireChange: RecordChange {}
extension DeleteVersionsChange: RecordChange {}
