import AdminAPI
package import CommandSupport
import FoundationEssentials

/// The admin token of the node on this machine: that of its settings, or the one in its data directory.
///
/// Commands on that machine use it, so that operators need not pass it.
package struct NodeToken {
    /// Default path of a node's settings (docs/operate/configure.md).
    static let standardFile = "/etc/triolet/triolet.yaml"

    /// Nil if there is none, or it cannot be read.
    package private(set) var text: String?
    /// Why it cannot be read.
    package private(set) var error: String?

    /// The file of `TRIOLET_CONFIG`, or else `file` if it exists.
    static func settingsFile(_ environment: [String: String], else file: String) -> String? {
        environment["TRIOLET_CONFIG"] ?? (FileManager.default.fileExists(atPath: file) ? file : nil)
    }

    /// Reads the environment, then the YAML file of `TRIOLET_CONFIG` or else `file`.
    ///
    /// Finds nothing for the address of another machine, which must not get the token.
    package init(for address: SocketName, environment: [String: String], file: String = Self.standardFile) {
        var reader = SettingReader.ofThisMachine(environment, file: file)
        let isOfNode = address == reader.address("admin.listen")
        guard address.isLoopback || isOfNode else { return }
        self.text = reader.secret("admin.token", file: "admin.token_file")?.text
        guard self.text == nil else { return }
        self.error = reader.errors.last
        // On the loopback interface the node itself says where its token is.
        guard self.error == nil, !address.isLoopback else { return }
        do throws(SecretFile.Refused) {
            self.text = try SecretFile.read(reader.text("node.data") + "/" + AdminToken.fileName).text
        } catch { self.error = "\(error)" }
    }
}

extension SettingReader {
    /// A reader of the environment, and of the YAML file of `TRIOLET_CONFIG` or else `file`.
    package static func ofThisMachine(
        _ environment: [String: String],
        file: String = NodeToken.standardFile
    ) -> SettingReader {
        SettingReader(
            SettingSources(flags: [], environment: environment, file: NodeToken.settingsFile(environment, else: file))
        )
    }
}
