import CommandSupport

/// A setting of a node: its key, its valid values, its default and its help.
///
/// ``all`` is the only list of settings: flags, environment variables, `--help` and docs/reference/settings.md are
/// derived from it.
struct Setting: Sendable {
    /// The type of a value, with its valid range.
    enum Kind: Sendable, Hashable {
        case text
        case secret
        case path
        /// A host and a port, "10.0.0.1:7330".
        case address
        /// A YAML list; comma-separated in flags and variables.
        case list
        case count(ClosedRange<Int>)
        /// In bytes.
        case size(ClosedRange<UInt64>)
        /// In bytes, or "none".
        case limit(ClosedRange<UInt64>)
        case duration(ClosedRange<Duration>)
        case choice([String])
    }

    /// Section and name as in the YAML file: "peer.secret_file".
    let key: String
    let kind: Kind
    /// The default value; in brackets a description of a default that is computed.
    let standard: String
    /// What it does and how to choose it.
    let help: String

    init(_ key: String, _ kind: Kind, _ standard: String, _ help: String) {
        self.key = key

        self.kind = kind
        self.standard = standard
        self.help = help
    }

    /// Nil if there is no default, or it is computed.
    var defaultText: String? { self.standard.hasPrefix("[") ? nil : self.standard }

    /// "--peer-secret-file".
    var flag: String { Self.flag(of: self.key) }

    /// "TRIOLET_PEER_SECRET_FILE".
    var variable: String { Self.variable(of: self.key) }

    static func flag(of key: String) -> String {
        "--" + key.map { $0 == "." || $0 == "_" ? "-" : String($0) }.joined()
    }

    static func variable(of key: String) -> String {
        "TRIOLET_" + key.map { $0 == "." ? "_" : $0.uppercased() }.joined()
    }

    /// The valid values, as text.
    var values: String {
        switch self.kind {
        case .text, .secret: "text"
        case .path: "path"
        case .address: "host:port"
        case .list: "list"
        case .count(let range): "\(range.lowerBound) to \(range.upperBound)"
        case .size(let range): Self.text(range)
        case .limit(let range): Self.text(range) + ", or none"
        case .duration(let range):
            DurationText.setting(range.lowerBound) + " to " + DurationText.setting(range.upperBound)
        case .choice(let choices): choices.joined(separator: ", ")
        }
    }

    /// A valid value; nil where ``values`` shows the form.
    var example: String? {
        switch self.kind {
        case .size(let range), .limit(let range):
            ["1.5TB", "512MiB"].first { ByteSize.bytes($0).map(range.contains) == true }
        case .duration(let range):
            ["1h30m", "90s"].first { DurationText.duration($0).map(range.contains) == true }
        case .address: "127.0.0.1:7330 or [::1]:7330"
        default: nil
        }
    }

    private static func text(_ range: ClosedRange<UInt64>) -> String {
        ByteSize.setting(bytes: range.lowerBound) + " to " + ByteSize.setting(bytes: range.upperBound)
    }
}
