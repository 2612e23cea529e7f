import CommandSupport
import FoundationEssentials
import Glibc
import Platform
import StoreModel

/// Arguments and environment variables of `minio server`, as settings of a node.
///
/// Options that would change what happens to data, or restrict access, are errors. Others without an equivalent are
/// ignored with a warning.
/// Source: `minio server --help` and the MinIO documentation, "Environment variables", 2025.
package struct MinIOOptions: Sendable {
    /// An option with another name here.
    package struct Alias: Hashable, Sendable {
        package let name: String
        /// The setting: "s3.listen".
        package let setting: String

        /// Whether an error of the configuration names the setting, by its key, its flag or its variable.
        package func isNamed(in error: String) -> Bool {
            [self.setting, Setting.flag(of: self.setting), Setting.variable(of: self.setting)].contains {
                error.contains($0)
            }
        }
    }

    /// Settings of the arguments.
    package private(set) var flags: [String] = []
    /// The given environment, with settings for variables of MinIO; own variables take precedence.
    package private(set) var environment: [String: String]
    package private(set) var aliases: [Alias] = []
    package private(set) var ignored: [String] = []
    package private(set) var errors: [String] = []
    package private(set) var warnings: [LogEntry] = []
    /// The variables of each webhook by its name: `ENABLE`, `ENDPOINT` and `AUTH_TOKEN`.
    private var webhookVariables: [String: [String: String]] = [:]
    private var directories: [String] = []

    package init(arguments: [String], environment: [String: String]) {
        var environment = environment
        var errors: [String] = []
        if let path = environment.removeValue(forKey: "MINIO_CONFIG_ENV_FILE") {
            environment.merge(Self.variables(inFile: path, errors: &errors)) { _, fromFile in fromFile }
        }
        // MinIO takes an empty variable for an absent one.
        environment = environment.filter { !$0.key.hasPrefix("MINIO_") || !$0.value.isEmpty }
        self.environment = environment.filter { !$0.key.hasPrefix("MINIO_") }
        self.errors = errors
        let names = environment.keys.filter { $0.hasPrefix("MINIO_") }.sorted()
        // The first name of a setting counts: the present one, not MINIO_ACCESS_KEY.
        let present = names.filter { $0.hasPrefix("MINIO_ROOT_") }
        for name in present + names.filter({ !$0.hasPrefix("MINIO_ROOT_") }) {
            self.add(variable: name, environment[name] ?? "")
        }
        self.environment.merge(Self.defaults) { given, _ in given }
        var options = ["address": ":9000"]
        options["certs-dir"] = environment["HOME"].map { $0 + "/.minio/certs" }.flatMap {
            Self.hasCertificate($0) ? $0 : nil
        }
        if let address = environment["MINIO_ADDRESS"] { options["address"] = address }
        options["console-address"] = environment["MINIO_CONSOLE_ADDRESS"]
        self.read(arguments, into: &options)
        self.add(options)
        if ["off", "false", "0", "disabled"].contains(environment["MINIO_BROWSER"]?.lowercased()) {
            self.set("console.listen", "MINIO_BROWSER", "none")
        }
        if self.directories.isEmpty, let volumes = environment["MINIO_VOLUMES"] {
            self.directories = volumes.split(separator: " ").map(String.init)
        }
        self.addDirectory()
    }

    // MARK: Arguments

    /// The settings whose defaults follow MinIO.
    private static let defaults = [
        Setting.variable(of: "s3.cors_origins"): "*",
        Setting.variable(of: "s3.signature_v2"): "true",
        Setting.variable(of: "s3.minio_admin"): "true",
        Setting.variable(of: "s3.ignore_acls"): "true",
    ]

    private static let flagsWithoutValue: Set = [
        "", "anonymous", "compat", "json", "log-compress", "no-compat", "quiet",
    ]

    /// The arguments of the program, with `server` first if MinIO's flags precede it.
    package static func commandFirst(_ arguments: [String]) -> [String] {
        var rest = arguments[...]
        while let word = rest.first, word.hasPrefix("-") {
            let hasValue = word.contains("=") || Self.flagsWithoutValue.contains(String(word.drop { $0 == "-" }))
            rest = rest.dropFirst(hasValue ? 1 : 2)
        }
        guard rest.first == "server" else { return arguments }
        return ["server"] + arguments[..<rest.startIndex] + rest.dropFirst()
    }

    private static func isUnreadable(_ folder: String) -> Bool {
        unsafe access(folder + "/public.crt", F_OK) != 0 && errno == EACCES
    }

    private static func hasCertificate(_ folder: String) -> Bool {
        FileManager.default.fileExists(atPath: folder + "/public.crt")
    }

    private mutating func read(_ arguments: [String], into options: inout [String: String]) {
        var rest = arguments[...]
        while let word = rest.popFirst() {
            guard word.hasPrefix("-"), word != "-" else {
                self.directories.append(word)
                continue
            }
            let parts = word.drop { $0 == "-" }.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let name = parts.first.map(String.init) ?? ""
            if Self.flagsWithoutValue.contains(name) {
                self.ignored.append(word)
            } else if let value = parts.count == 2 ? String(parts[1]) : rest.popFirst() {
                options[name == "S" ? "certs-dir" : name] = value
            } else {
                self.errors.append("missing value of \(word)")
            }
        }
    }

    private mutating func add(_ options: [String: String]) {
        for (name, value) in options.sorted(by: { $0.key < $1.key }) where !value.isEmpty {
            switch name {
            case "address":
                self.set("s3.listen", "--address", self.address(value, "--address")?.description)
            case "console-address":
                let address = self.address(value, "--console-address")
                self.set("console.listen", "--console-address", address?.description)
            // Charts always name the folder. One that cannot be read must not turn TLS off.
            case "certs-dir" where Self.hasCertificate(value) || Self.isUnreadable(value):
                self.set("tls.cert", "--certs-dir", value + "/public.crt")
                self.set("tls.key", "--certs-dir", value + "/private.key")
            case "config": self.errors.append("--config is not supported: pass the options of that file as arguments")
            case "interface": self.errors.append("--interface is not supported: name its address in --address")
            default: self.ignored.append("--" + name)
            }
        }
    }

    private mutating func set(_ setting: String, _ name: String, _ value: String?) {
        guard let value else { return }
        self.flags += [Setting.flag(of: setting), value]
        self.aliases.append(Alias(name: name, setting: setting))
    }

    /// ":9000" stands for all interfaces.
    private mutating func address(_ text: String, _ name: String) -> SocketName? {
        let address = SocketName(text.hasPrefix(":") ? "0.0.0.0" + text : text)
        if address == nil {
            self.errors.append("invalid \(name) \"\(text)\" (expected for example :9000)")
        }
        return address
    }

    /// Several directories or hosts would be MinIO's erasure code.
    private mutating func addDirectory() {
        guard self.directories.count == 1, let path = self.directories.first, !path.contains("{"), !path.contains("://")
        else {
            self.errors.append(
                self.directories.isEmpty
                    ? "missing data directory (expected: server /data)"
                    : "invalid data directories \(self.directories.joined(separator: " "))"
                        + " (expected one: name data disks in TRIOLET_NODE_DISKS)"
            )
            return
        }
        if FileManager.default.fileExists(atPath: path + "/.minio.sys") {
            self.errors.append(
                "\(path) has data of MinIO, which Triolet cannot read: use a new directory, and"
                    + " copy the objects while both servers run (mc mirror, rclone sync)"
            )
        }
        self.set("node.data", "server \(path)", path)
        let buckets = Self.folders(in: path)
        if !buckets.isEmpty {
            let given = self.environment["TRIOLET_BUCKETS"] ?? self.environment["S3_BUCKET"]
            let all = (given.map { [$0] } ?? []) + buckets
            self.set("buckets", path + "/*", all.joined(separator: ","))
        }
    }

    /// Empty folders: compose files create buckets with `mkdir`, before the server starts.
    private static func folders(in path: String) -> [String] {
        let files = FileManager.default
        let names = (try? files.contentsOfDirectory(atPath: path)) ?? []
        return names.sorted().filter { name in
            BucketName(name) != nil && name != "rows" && name != "chunks"
                && (try? files.contentsOfDirectory(atPath: path + "/" + name))?.isEmpty == true
        }
    }

    // MARK: Webhooks

    /// The enabled webhooks, sorted by name; as in MinIO, one without a name is called `_`.
    package var webhooks: [(name: String, url: String?, token: String?)] {
        self.webhookVariables.sortedByName.filter {
            ["on", "true", "1", "enabled"].contains($0.value["ENABLE"]?.lowercased())
        }.map { ($0.key, $0.value["ENDPOINT"], $0.value["AUTH_TOKEN"]) }
    }

    // MARK: Variables

    private static let variables = [
        "MINIO_ROOT_USER": "root.access_key", "MINIO_ACCESS_KEY": "root.access_key",
        "MINIO_ROOT_PASSWORD": "root.secret_key", "MINIO_SECRET_KEY": "root.secret_key", "MINIO_REGION": "s3.region",
        "MINIO_REGION_NAME": "s3.region", "MINIO_SITE_REGION": "s3.region", "MINIO_DOMAIN": "s3.domains",
        "MINIO_API_CORS_ALLOW_ORIGIN": "s3.cors_origins", "MINIO_SERVER_URL": "console.s3_url",
        "MINIO_KMS_SECRET_KEY": "encryption.static_key", "MINIO_KMS_AUTO_ENCRYPTION": "encryption.all",
    ]

    /// Prefixes of variables that change how data is stored.
    private static let dataVariables = [
        "MINIO_KMS_", "MINIO_STORAGE_CLASS_", "MINIO_ERASURE_", "MINIO_SITE_REPLICATION", "MINIO_REPLICATION_",
    ]

    /// What to do instead of a variable that restricts access; nil if it does not with this value.
    private static func replacement(ofRestriction name: String, _ value: String) -> String? {
        switch name {
        case "MINIO_API_ROOT_ACCESS":
            return ["on", "true", "1", "enabled"].contains(value.lowercased())
                ? nil : "remove MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, too, for a root key that no client has"
        case "MINIO_WORM":
            return ["off", "false", "0", "disabled"].contains(value.lowercased()) ? nil : "use object lock"
        case "MINIO_POLICY_PLUGIN_URL", "MINIO_POLICY_OPA_URL", "MINIO_IAM_OPA_URL":
            return "write its rules as policies"
        case "MINIO_STS_DURATION": return "limit sessions by a role, or by a Deny with sts:DurationSeconds"
        case "MINIO_BROWSER_SESSION_DURATION": return "set TRIOLET_CONSOLE_SESSION_LIFETIME"
        default: return nil
        }
    }

    /// The lines `NAME=value` and `export NAME="value"` of a file; as in MinIO it may be missing.
    private static func variables(inFile path: String, errors: inout [String]) -> [String: String] {
        let text: String
        do { text = try TextFile.read(path) } catch {
            if FileManager.default.fileExists(atPath: path) { errors.append("\(error)") }
            return [:]
        }
        var variables: [String: String] = [:]
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        for (index, line) in lines.map({ $0.trimmed() }).enumerated() where !line.isEmpty && !line.hasPrefix("#") {
            guard let (_, name, value) = line.wholeMatch(of: /(?:export\s+)?([\w.-]+)\s*=\s*(.*)/)?.output else {
                errors.append("invalid line \(index + 1) of \(path) (expected NAME=value)")
                break
            }
            guard ["MINIO_", "TRIOLET_"].contains(where: name.hasPrefix) else { continue }
            let isQuoted = value.count > 1 && value.first == value.last && ["\"", "'"].contains(value.prefix(1))
            variables[String(name)] = String(isQuoted ? value.dropFirst().dropLast() : value)
        }
        return variables
    }

    private mutating func add(variable name: String, _ value: String) {
        let own = name.hasSuffix("_FILE") ? String(name.dropLast(5)) : name
        if let setting = Self.variables[own] {
            var text = value
            if name != own {
                // Secrets of containers are in a folder of their own, readable by all users.
                let path = value.hasPrefix("/") ? value : "/run/secrets/" + value
                do { text = try TextFile.read(path).trimmed() } catch {
                    return self.errors.append("\(name): \(error)")
                }
                if ChangedSecrets.isAmong(path) { self.warnings.append(ChangedSecrets.warning(about: path)) }
            }
            if setting == "encryption.all" {
                text = ["on": "true", "off": "false"][text.lowercased()] ?? text
            }
            self.environment.merge([Setting.variable(of: setting): text]) { own, _ in own }
            self.aliases.append(Alias(name: name, setting: setting))
        } else if let match = name.wholeMatch(of: /MINIO_NOTIFY_WEBHOOK_(ENABLE|ENDPOINT|AUTH_TOKEN)(?:_(.+))?/) {
            self.webhookVariables[String(match.2 ?? "_"), default: [:]][String(match.1)] = value
        } else if let replacement = Self.replacement(ofRestriction: name, value) {
            self.errors.append("\(name) is not supported, and would restrict access: \(replacement)")
        } else if Self.dataVariables.contains(where: name.hasPrefix),
            !["off", "false", "ec:0"].contains(value.lowercased())
        {
            self.errors.append(
                name.hasPrefix("MINIO_KMS_")
                    ? "\(name) is not supported: use MINIO_KMS_SECRET_KEY or encryption.key_file"
                    : "\(name) is not supported: remove it if data may be stored without it"
            )
        } else if !["MINIO_ADDRESS", "MINIO_CONSOLE_ADDRESS", "MINIO_VOLUMES", "MINIO_BROWSER"].contains(name) {
            self.ignored.append(name)
        }
    }
}
