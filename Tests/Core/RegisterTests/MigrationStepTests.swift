import StoreModel
import Testing

@testable import Register

struct MigrationStepTests {
    private static func row(_ promised: UInt64, _ accepted: UInt64) -> ReplicaRow {
        func make(_ round: UInt64) -> Ballot { round == 0 ? .zero : ballot(round) }
        return .row(promised: make(promised), accepted: make(accepted), value: nil)
    }

    private static func step(_ rows: ReplicaRow..., floors: [UInt64]? = nil) -> MigrationStep {
        MigrationStep(rows, floors: (floors ?? rows.map { _ in 0 }).map { $0 == 0 ? .zero : ballot($0) })
    }

    @Test("A value that a majority has accepted at one ballot is chosen, and copied")
    func chosen() {
        let chosen = MigrationStep.install(ballot(5), isChosen: true)
        #expect(Self.step(Self.row(5, 5), Self.row(5, 5)) == chosen)
        #expect(Self.step(Self.row(6, 5), Self.row(9, 5)) == chosen, "Ballots 6 and 9 found it.")
    }

    @Test("The newest value is copied if no replica has promised more; it may not be chosen yet")
    func newest() {
        #expect(Self.step(Self.row(4, 4), Self.row(5, 5)) == .install(ballot(5), isChosen: false))
        #expect(Self.step(Self.row(5, 4), Self.row(5, 5)) == .install(ballot(5), isChosen: false))
        #expect(Self.step(Self.row(0, 0), Self.row(5, 5)) == .install(ballot(5), isChosen: false))
    }

    @Test("A higher promise forbids the copy unless the value is chosen; so does a corrupt row")
    func promises() {
        #expect(Self.step(Self.row(6, 4), Self.row(5, 5)) == .recommit)
        #expect(Self.step(Self.row(6, 0), Self.row(5, 5)) == .recommit)
        #expect(Self.step(.damaged, Self.row(5, 5)) == .recommit)
        let rows = [Self.row(6, 0), Self.row(5, 5)]
        let broken = MigrationStep(ignoringPromisesOf: rows)
        #expect(broken == .install(ballot(5), isChosen: false), "Only this rule prevents it.")
    }

    @Test("A replica without a row has promised the floor; a row has its own promise")
    func floors() {
        #expect(Self.step(Self.row(0, 0), Self.row(5, 5), floors: [6, 6]) == .recommit)
        let below = Self.step(Self.row(0, 0), Self.row(5, 5), floors: [4, 9])
        #expect(below == .install(ballot(5), isChosen: false))
    }

    @Test("A register without a value needs no migration")
    func nothing() {
        #expect(Self.step(Self.row(7, 0), Self.row(0, 0)) == .nothing)
    }
}
