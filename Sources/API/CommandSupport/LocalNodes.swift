/// Finds the nodes on this machine, which a command uses if its options name no server.
package protocol LocalNodes: Sendable {
    /// Whether a directory has a local cluster.
    func hasCluster(in directory: String) -> Bool

    /// The admin address, as host:port, of the local cluster in a directory or else of this machine's node.
    ///
    /// A nil directory stands for the default one.
    func adminAddress(directory: String?) -> String

    /// The admin token in the settings of this machine's node, or why it cannot be read.
    ///
    /// Both are nil for the address of another machine, which must not get the token.
    func adminToken(for address: SocketName) -> (text: String?, error: String?)

    /// A session with the trial cluster; nil if the working directory has none.
    func trialSession() throws(Failure) -> S3Session?
}

/// What the program gives to its commands, which ArgumentParser creates without arguments.
package enum CommandContext {
    /// The program binds this value while it parses and runs a command; without it commands find no local node.
    @TaskLocal package static var localNodes: (any LocalNodes)?
}
