package import StoreModel

#if INJECTED_BUGS
package import Runtime
#endif

/// Intervals and timeouts of layout changes, with defaults for production.
package struct MembershipSettings: Sendable {
    /// The newest cluster format that the node reads; tests raise it to act as a later release.
    package var newestFormat = ClusterFormat.newest
    /// Pause between two checks for an interrupted layout change.
    package var layoutRecoveryInterval: Duration = .seconds(5)
    /// Additional delay of each further node of the system set, which resumes a change only if the ones before it do
    /// not.
    package var layoutRecoveryTurn: Duration = .seconds(20)
    /// How long a layout change waits until each chunk is on all of its primary replicas; then as many copies as a
    /// write needs are enough.
    package var contentTimeout: Duration = .seconds(600)
    /// Whether waiting nodes become members without an operator.
    package var isAutomatic = false
    #if INJECTED_BUGS
    package var injectedBugs: Set<InjectedBug> = []
    #endif

    package init() {}
}

#if INJECTED_BUGS
extension MembershipSettings: InjectsBugs {}
#endif
