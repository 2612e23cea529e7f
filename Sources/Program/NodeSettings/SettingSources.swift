import CommandSupport
import Platform

/// The text of a setting and its origin.
struct GivenValue: Hashable, Sendable {
    let text: String
    /// "--peer-seeds", "TRIOLET_PEER_SEEDS" or "peer.seeds in triolet.yaml, line 7".
    let origin: String
}

/// All errors of a configuration.
package struct ConfigurationError: Error, Hashable, Sendable, CustomStringConvertible {
    package let errors: [String]

    package init(errors: [String]) { self.errors = errors }

    package var description: String {
        let count = self.errors.count
        return (["invalid configuration (\(count) error\(count == 1 ? "" : "s")):"] + self.errors.map { "  - " + $0 })
            .joined(separator: "\n")
    }
}

/// The given settings as text, by precedence: flags, environment, file.
///
/// Unknown names are errors; ``SettingReader`` parses the values.
struct SettingSources: Sendable {
    private(set) var values: [String: GivenValue] = [:]
    private(set) var errors: [String] = []

    /// Reads all sources.
    ///
    /// - Parameters:
    ///   - flags: `--section-key value` or `--section-key=value`; of equal flags the last counts, or all of a list.
    ///   - environment: only `S3_BUCKET` and names with the prefix `TRIOLET_` are read.
    ///   - file: a YAML file; by default that of `TRIOLET_CONFIG`, if it is set.
    init(flags: [String], environment: [String: String], file: String?) {
        self.add(flags: flags)
        self.add(
            environment.filter {
                $0.key.hasPrefix("TRIOLET_") && $0.key != "TRIOLET_CONFIG" && !Kubernetes.isServiceLink($0.key)
            },
            from: .environment
        ) { text, _ in text }
        if let bucket = environment["S3_BUCKET"], self.values["buckets"] == nil {
            self.values["buckets"] = GivenValue(text: bucket, origin: "S3_BUCKET")
        }
        for setting in Setting.all where setting.kind == .list { self.refuseBrackets(around: setting) }
        if let path = file ?? environment["TRIOLET_CONFIG"] { self.add(file: path) }
        for setting in Setting.all where setting.kind == .text || setting.kind == .path {
            self.refuseBreaks(in: setting)
        }
    }

    /// Where names come from, which decides their form.
    private enum Source {
        case flags
        case environment
        /// A path, and the line of each key.
        case file(String, lines: [String: Int])

        func name(of key: String) -> String {
            switch self {
            case .flags: Setting.flag(of: key)
            case .environment: Setting.variable(of: key)
            case .file: key
            }
        }

        func origin(_ name: String) -> String {
            if case .file(let path, let lines) = self { "\(name) in \(path), line \(lines[name] ?? 1)" } else { name }
        }

        var kind: String {
            switch self {
            case .flags: "flag"
            case .environment: "environment variable"
            case .file: "setting"
            }
        }
    }

    // MARK: Sources

    private mutating func add(flags: [String]) {
        var rest = flags[...]
        while let word = rest.popFirst() {
            let parts = word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let flag = String(parts[0])
            let setting = Setting.all.first { $0.flag == flag }
            guard let setting else {
                self.addUnknown(flag, from: .flags)
                // The next word is its value, unless it is a flag.
                if parts.count == 1, rest.first?.hasPrefix("--") == false { rest.removeFirst() }
                continue
            }
            guard let text = parts.count == 2 ? String(parts[1]) : rest.popFirst() else {
                self.errors.append("missing value of \(flag) (expected \(setting.values))")
                continue
            }
            let earlier = setting.kind == .list ? self.values[setting.key].map { $0.text + "," } : nil
            self.values[setting.key] = GivenValue(text: (earlier ?? "") + text, origin: flag)
        }
    }

    /// Outside of YAML a list has no brackets; an IPv6 address begins with one, but ends with its port.
    private mutating func refuseBrackets(around list: Setting) {
        guard let given = self.values[list.key], case let text = given.text.trimmed(), text.hasPrefix("["),
            text.hasSuffix("]")
        else { return }
        self.errors.append("invalid \(given.origin) (expected a list without brackets or quotes, as in a,b)")
        self.values[list.key] = GivenValue(text: "", origin: given.origin)
    }

    /// A carriage return from a script, or the end of a YAML block, would silently name another file or region.
    private mutating func refuseBreaks(in setting: Setting) {
        guard let given = self.values[setting.key], given.text.hasControlCharacter else { return }
        self.errors.append(
            "invalid \(given.origin): it has a line break or another control character (in YAML write |- for |)"
        )
    }

    private mutating func add(file path: String) {
        do {
            let root = try YAMLNode.parse(TextFile.read(path))
            guard let entries = root.isNull ? [:] : root.entries else {
                self.errors.append("\(path) has no settings (expected as in: node: { name: n1 })")
                return
            }
            // Null is no value: a setting keeps its default, and a section has only comments.
            let leaves = self.leaves(of: entries, in: path).filter { key, node in
                !node.isNull || !Setting.all.contains { $0.key == key || $0.key.hasPrefix(key + ".") }
            }
            self.add(leaves, from: .file(path, lines: leaves.mapValues(\.line))) { node, setting in
                setting.kind == .list ? Self.list(node) : node.text
            }
        } catch let error as YAMLError {
            self.errors.append("\(path), \(error)")
        } catch {
            self.errors.append("\(error)")
        }
    }

    /// The values of nested mappings by their joined keys, as in `peer.seeds`.
    private mutating func leaves(
        of entries: [String: YAMLNode],
        under prefix: String = "",
        in path: String
    ) -> [String: YAMLNode] {
        var leaves: [String: YAMLNode] = [:]
        for (name, value) in entries.sorted(by: { ($0.value.line, $0.key) < ($1.value.line, $1.key) }) {
            let key = prefix + name
            var found = [key: value]
            if let inner = value.entries, !Setting.all.contains(where: { $0.key == key }) {
                found = self.leaves(of: inner, under: key + ".", in: path)
            }
            for (key, value) in found {
                guard let first = leaves.updateValue(value, forKey: key) else { continue }
                self.errors.append("\(key) occurs twice in \(path), lines \(first.line) and \(value.line)")
            }
        }
        return leaves
    }

    /// Comma-separated items of a sequence of scalars; nil for any other node.
    private static func list(_ value: YAMLNode) -> String? {
        guard let sequence = value.items else { return nil }
        let items = sequence.compactMap(\.text)
        return items.count == sequence.count ? items.joined(separator: ",") : nil
    }

    // MARK: Names

    /// Adds the values of one source that no earlier source has.
    private mutating func add<Value>(
        _ given: [String: Value],
        from source: Source,
        text convert: (Value, Setting) -> String?
    ) {
        var unknown = Set(given.keys)
        for setting in Setting.all {
            let name = source.name(of: setting.key)
            guard let value = given[name] else { continue }
            unknown.remove(name)
            let origin = source.origin(name)
            guard let text = convert(value, setting) else {
                let expected = setting.kind == .list ? "a list: [a, b]" : "a single value"
                self.errors.append("invalid value of \(origin) (expected \(expected))")
                continue
            }
            guard let first = self.values[setting.key] else {
                self.values[setting.key] = GivenValue(text: text, origin: origin)
                continue
            }
            // An unset variable of a template must not make a node form a cluster of its own.
            if setting.key == "peer.seeds", first.text.trimmed().isEmpty, !text.isEmpty {
                self.errors.append("\(first.origin) is empty, and would hide \(origin) (remove one of them)")
            }
        }
        for name in unknown.sorted() { self.addUnknown(name, from: source) }
    }

    private mutating func addUnknown(_ name: String, from source: Source) {
        let nearest = NearestName.of(name, among: Setting.all.map { source.name(of: $0.key) })
        self.errors.append(
            "unknown \(source.kind) \(source.origin(name))" + (nearest.map { " (did you mean \($0)?)" } ?? "")
        )
    }
}
