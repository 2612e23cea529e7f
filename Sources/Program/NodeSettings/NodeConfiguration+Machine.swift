import CommandSupport
import FoundationEssentials

extension NodeConfiguration {
    /// The settings of the node on this machine or in this container.
    ///
    /// - Returns: nil if neither a settings file nor the environment has any.
    package static func ofThisMachine(
        _ environment: [String: String] = ProcessInfo.processInfo.environment,
        file: String = NodeToken.standardFile
    ) throws -> NodeConfiguration? {
        let file = NodeToken.settingsFile(environment, else: file)
        guard file != nil || environment["TRIOLET_NODE_DATA"] != nil else { return nil }
        do throws(ConfigurationError) {
            return try self.load(environment: environment, file: file)
        } catch { throw Failure("\(error)", .usage) }
    }
}
