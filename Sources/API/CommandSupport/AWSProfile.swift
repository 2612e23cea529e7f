import Platform

/// A profile in the files `~/.aws/config` and `~/.aws/credentials`.
///
/// Source: AWS SDKs and Tools Reference Guide, "Shared config and credentials files".
struct AWSProfile {
    /// The settings of one section, by name.
    ///
    /// A setting that is indented below `s3 =` has the name `s3.NAME`.
    private typealias Section = [String: String]

    private var values: Section

    /// Parses a profile from the texts of the two files; returns nil if neither text has the profile.
    init?(named name: String, config: String, credentials: String) {
        let sections = Self.sections(of: config)
        let own = sections["profile \(name)"] ?? (name == "default" ? sections[name] : nil)
        let keys = Self.sections(of: credentials)[name]
        guard own != nil || keys != nil else { return nil }
        self.values = (own ?? [:]).merging(keys ?? [:]) { _, ofCredentials in ofCredentials }
        let services = self["services"].flatMap { sections["services \($0)"] }
        self.values["endpoint_url"] = services?["s3.endpoint_url"] ?? self["endpoint_url"] ?? self["s3.endpoint_url"]
    }

    /// Reads a profile from the files that the environment names.
    ///
    /// A file that cannot be opened counts as empty, as in the AWS CLI.
    init?(named name: String, environment: [String: String]) throws(Failure) {
        func text(of file: String, variable: String) throws(Failure) -> String {
            guard let path = environment[variable] ?? environment["HOME"].map({ "\($0)/.aws/\(file)" }) else {
                return ""
            }
            do { return try TextFile.read(path) } catch {
                guard error.system != nil else { throw Failure("\(error)", .usage) }
                return ""
            }
        }
        self.init(
            named: name,
            config: try text(of: "config", variable: "AWS_CONFIG_FILE"),
            credentials: try text(of: "credentials", variable: "AWS_SHARED_CREDENTIALS_FILE")
        )
    }

    subscript(_ name: String) -> String? { self.values[name] }

    /// Whether the profile has a key, or names a way to get one.
    var hasCredentials: Bool {
        [
            "aws_access_key_id", "aws_secret_access_key", "credential_process", "role_arn", "sso_session",
            "sso_start_url",
        ].contains { self[$0] != nil }
    }

    private static func sections(of text: String) -> [String: Section] {
        var sections: [String: Section] = [:]
        var title = ""
        var parent: (name: String, indent: Int)?
        for line in text.split(whereSeparator: \.isNewline) {
            let content = line.drop(while: \.isWhitespace)
            let indent = line.count - content.count
            if content.hasPrefix("[") {
                let words = content.dropFirst().prefix { $0 != "]" }.filter { !"\"'".contains($0) }
                title = words.split(whereSeparator: \.isWhitespace).joined(separator: " ")
                sections[title] = sections[title] ?? [:]
                parent = nil
            }
            guard content.first?.isLetter == true, let equals = content.firstIndex(where: "=:".contains) else {
                continue
            }
            let name = String(content[..<equals]).trimmed().lowercased()
            let value = String(content[equals...].dropFirst()).trimmed()
            if let parent, indent > parent.indent {
                sections[title]?["\(parent.name).\(name)"] = value
            } else {
                parent = value.isEmpty ? (name, indent) : nil
                sections[title]?[name] = value.isEmpty ? nil : value
            }
        }
        return sections
    }
}
