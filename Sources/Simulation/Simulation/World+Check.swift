import StorageNode

extension World {
    /// Checks that no node serves with a disk that was rolled back or emptied, and that no other one takes its disk for
    /// such.
    func checkRetired() {
        for member in self.cluster.members where member.node?.isRetired == true {
            self.history.report(Violation(.cannotOpen, "\(member.name) has retired an intact disk"))
        }
        for member in self.cluster.all where member.isRetired {
            guard member.coordinator != nil, member.node?.isInService == true else { continue }
            self.history.report(Violation(.servesRolledBackDisk, "\(member.name) serves with an old disk"))
        }
    }
}
