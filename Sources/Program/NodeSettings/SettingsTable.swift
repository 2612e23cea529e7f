/// Reference of all settings, for `--help` and for docs/reference/settings.md.
package enum SettingsTable {
    /// One Markdown table per section.
    package static func markdown() -> String {
        var lines: [String] = []
        var section: String?
        for setting in Setting.all {
            let own = setting.key.split(separator: ".").first.map(String.init) ?? setting.key
            if own != section {
                section = own
                lines += ["", "### \(own)", ""]
                lines += ["| Setting | Values | Default | Description |"]
                lines += ["|---|---|---|---|"]
            }
            lines += ["| `\(setting.key)` | \(setting.values) | \(setting.standard) | \(setting.help) |"]
        }
        return lines.dropFirst().joined(separator: "\n") + "\n"
    }

    /// One flag per line, with its default.
    package static func help() -> String {
        let width = (Setting.all.map(\.flag.count).max() ?? 0) + 2
        let lines = Setting.all.map { setting in
            let gap = String(repeating: " ", count: width - setting.flag.count)
            return "  \(setting.flag)\(gap)\(setting.values); default: \(setting.standard)"
        }
        return """
            Each setting is a flag (--peer-seeds), an environment variable (TRIOLET_PEER_SEEDS) or
            a key of the YAML file (peer: { seeds: [...] }). Flags take precedence over variables,
            variables over the file.

            """ + lines.joined(separator: "\n")
    }
}
