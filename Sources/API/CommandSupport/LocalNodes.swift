/// Finds the nodes on this machine, which a command uses if its options name no server.
package protocol LocalNodes: Sendable {
    /// Whether a directory holds a local cluster, whose nodes run on this machine.
    func hasCluster(in directory: String) -> Bool

    /// Returns an admin address as host:port: that of the local cluster in a directory, or else that of this machine's
    /// node.
    ///
    /// A nil directory stands for the default directory.
    func adminAddress(directory: String?) -> String

    /// Returns the admin token of this machine's node, or the reason why the token cannot be read.
    ///
    /// Both values are nil if the address is that of another machine, which must not get the token.
    func adminToken(for address: SocketName) -> (text: String?, error: String?)

    /// Opens a session with the trial cluster, which is the local cluster in the folder `.triolet` of the working
    /// directory.
    ///
    /// The result is nil if the working directory has no such cluster.
    func trialSession() throws(Failure) -> S3Session?
}

/// Passes values from the program to its commands.
///
/// ArgumentParser creates commands without arguments, so they cannot get these values from an initializer.
package enum CommandContext {
    /// The program binds this value while it parses and runs a command.
    ///
    /// If the value is not bound, commands find no local node.
    @TaskLocal package static var localNodes: (any LocalNodes)?
}
