import AdminAPI
import CommandSupport
import Coordinator
import Foundation
import Maintenance
import StoreModel
import TestSupport
import Testing

@testable import NodeProcess
@testable import NodeSettings
@testable import triolet

struct ConfigurationTests {
    private let directory: TemporaryDirectory

    init() throws { self.directory = try TemporaryDirectory() }

    private func errors(flags: [String] = [], environment: [String: String] = [:], file: String? = nil) -> [String] {
        do {
            _ = try NodeConfiguration.load(flags: flags, environment: environment, file: file)
            return []
        } catch { return error.errors }
    }

    @Test("The default configuration is valid, for a cluster of one node")
    func defaults() throws {
        let configuration = try NodeConfiguration.load(environment: [:])
        #expect(configuration.s3.listen.description == "0.0.0.0:7330")
        #expect(configuration.admin.listen.description == "127.0.0.1:7331")
        #expect(configuration.peer.listen.description == "127.0.0.1:7332")
        #expect(configuration.peer.advertise.description == "127.0.0.1:7332")
        #expect(configuration.peer.seeds.isEmpty)
        #expect(configuration.root == nil)
        #expect(configuration.node.data == "/var/lib/triolet")
    }

    @Test("A node listens for peers on all interfaces only if it expects some, and demands TLS once all know it")
    func peers() throws {
        let secret = ["--peer-secret", "0123456789abcdef", "--node-data", self.directory.path]
        #expect(try NodeConfiguration.load(flags: secret, environment: [:]).peer.listen.isLoopback)
        let advertised = ["--peer-advertise", "10.0.0.1:7332"]
        let growing = try NodeConfiguration.load(flags: secret + advertised, environment: [:])
        #expect(growing.peer.listen.description == "0.0.0.0:7332")
        #expect(growing.peerEncryption(under: .first) == .required)
        _ = try self.directory.file("format", "\(ClusterFormat.first.number)\n")
        #expect([ClusterFormat.first, .second].map(growing.peerEncryption) == [.preferred, .required])
    }

    @Test("A list that begins with an IPv6 address is read from each source")
    func listOfIPv6() throws {
        let seeds = ["[::1]:7342", "[::1]:7352"]
        let flags = ["--peer-listen", "[::1]:7332", "--peer-secret", "0123456789abcdef", "--root-access-key", "root"]
        let environment = ["TRIOLET_ROOT_SECRET_KEY": "a secret"]
        let file = try self.directory.file("triolet.yaml", "peer: { seeds: \(seeds) }")
        let text = seeds.joined(separator: ",")
        for configuration in [
            try NodeConfiguration.load(flags: flags + ["--peer-seeds", text], environment: environment),
            try .load(flags: flags, environment: environment.merging(["TRIOLET_PEER_SEEDS": text]) { $1 }),
            try .load(flags: flags, environment: environment, file: file),
        ] { #expect(configuration.peer.seeds == seeds) }
    }

    @Test("No given value is taken for absent", arguments: Setting.all.filter { $0.kind == .list }.map(\.key))
    func givenValues(list: String) throws {
        let variable = Setting.variable(of: list)
        #expect(self.errors(environment: [variable: #"["a", "b"]"#]).contains { $0.contains("without brackets") })
        #expect(self.errors(file: try self.directory.file("empty.yaml", "\(list): {}")).count == 1)
    }

    @Test("Empty values that would turn something off, and a setting that a file has twice, are refused")
    func ambiguousValues() throws {
        #expect(self.errors(environment: ["TRIOLET_ADMIN_TOKEN": ""]).first?.contains("is empty") == true)
        let file = try self.directory.file("twice.yaml", "node: { zone: a }\nnode.zone: b")
        #expect(self.errors(file: file) == ["node.zone occurs twice in \(file), lines 1 and 2"])
        #expect(self.errors(environment: ["TRIOLET_NODE_DATA": ""]).count == 1)
        let seeds = try self.directory.file("seeds.yaml", "peer: { seeds: [a:1] }")
        #expect(self.errors(environment: ["TRIOLET_PEER_SEEDS": ""], file: seeds).first?.contains("would hide") == true)
    }

    @Test("Repeated flags of a list add up")
    func repeatedFlags() throws {
        let flags = ["--s3-domains", "a.example", "--s3-domains", "b.example"]
        #expect(try NodeConfiguration.load(flags: flags, environment: [:]).s3.domains == ["a.example", "b.example"])
    }

    @Test("Each line of MinIO's file of variables is read or refused")
    func fileOfVariables() throws {
        func options(_ text: String) throws -> MinIOOptions {
            let file = try self.directory.file("config.env", text)
            return MinIOOptions(arguments: ["/absent"], environment: ["MINIO_CONFIG_ENV_FILE": file])
        }
        let read = try options("\u{FEFF}TRIOLET_ADMIN_TOKEN=\r\n# a note\r\n\r\nexport  MINIO_REGION='a=b'\r\n")
        #expect(read.errors.isEmpty)
        #expect(["TRIOLET_ADMIN_TOKEN", "TRIOLET_S3_REGION"].map { read.environment[$0] } == ["", "a=b"])
        #expect(try options("\nTRIOLET_ADMIN_TOKEN: secret").errors.first?.hasPrefix("invalid line 2") == true)
    }

    @Test("The size limit of copies is that of S3, another size, or none")
    func copyLimit() throws {
        func limit(_ flags: [String]) throws -> UInt64 {
            try NodeConfiguration.load(flags: flags, environment: [:]).s3.copyBytesMax
        }
        #expect(try limit([]) == 5 << 30)
        #expect(try limit(["--s3-copy-limit", "48TiB"]) == 48 << 40)
        #expect(try limit(["--s3-copy-limit", "none"]) == .max)
        let wrong = self.errors(flags: ["--s3-copy-limit", "much"])
        #expect(wrong.count == 1 && wrong.first?.contains("or none") == true)
    }

    @Test("A node with the obsolete s3.encrypted_disks starts, with a warning")
    func encryptedDisks() throws {
        let file = try self.directory.file("t.yaml", "s3: { encrypted_disks: true }\n")
        for (file, warnings) in [(nil, 0), (file, 1)] as [(String?, Int)] {
            let configuration = try NodeConfiguration.load(environment: [:], file: file)
            #expect(configuration.startupLog.count == warnings)
        }
        let wrong = self.errors(flags: ["--s3-encrypted-disks", "maybe"])
        #expect(wrong.count == 1 && wrong.first?.contains("false, true") == true)
    }

    @Test("Valid names of the admin port are the node's own, or those of admin.hosts")
    func adminHosts() throws {
        func hosts(_ flags: String...) throws -> [String] {
            try NodeConfiguration.load(flags: flags, environment: [:]).adminServer(token: AdminToken("t")).hosts
        }
        #expect(try hosts("--peer-advertise", "n1.example:7332").contains("n1.example"))
        #expect(try hosts("--admin-hosts", "a.example,b") == ["a.example", "b"])
        let wrong = self.errors(flags: ["--admin-hosts", "a.example:7331"])
        #expect(wrong == ["invalid --admin-hosts: \"a.example:7331\" (expected names without a port)"])
    }

    @Test("Flags take precedence over the environment, the environment over the file")
    func precedence() throws {
        let file = try self.directory.file(
            "t.yaml",
            "node: { name: file, zone: file, data: /file }\nlog: { level: debug }\n"
        )
        let configuration = try NodeConfiguration.load(
            flags: ["--node-name", "flag"],
            environment: [
                "TRIOLET_CONFIG": file, "TRIOLET_NODE_NAME": "env", "TRIOLET_NODE_ZONE": "env", "PATH": "/bin",
            ]
        )
        #expect(configuration.node.name == "flag")
        #expect(configuration.node.zone == "env")
        #expect(configuration.node.data == "/file")
        #expect(configuration.log.level == "debug")
    }

    @Test("Lists are sequences in YAML and comma-separated elsewhere")
    func lists() throws {
        let file = try self.directory.file(
            "t.yaml",
            """
            peer:
              advertise: 10.0.0.1:7332
              seeds: ["10.0.0.2:7332", 10.0.0.1:7332]
              secret: 0123456789abcdef
            root: { access_key: root, secret_key: 0123456789 }
            """
        )
        let configuration = try NodeConfiguration.load(
            flags: ["--buckets=raw, processed,raw"],
            environment: ["S3_BUCKET": "unused"],
            file: file
        )
        #expect(configuration.peer.seeds == ["10.0.0.2:7332"], "all others, not this node")
        #expect(configuration.buckets.map(\.text) == ["raw", "processed"])
        let aliased = try NodeConfiguration.load(environment: ["S3_BUCKET": "first"])
        #expect(aliased.buckets.map(\.text) == ["first"])
    }

    @Test("All errors are reported together, unknown names with a suggestion")
    func allErrors() throws {
        let file = try self.directory.file(
            "t.yaml",
            "node: { nam: n1, capacity: 5XB }\ns3: { listen: nope, connections: [1] }\n"
        )
        let errors = self.errors(
            flags: ["--peer-seds=5", "--log-level", "loud", "--log-format"],
            environment: ["TRIOLET_PEER_SECRT": "x"],
            file: file
        )
        let expected = [
            "unknown flag --peer-seds (did you mean --peer-seeds?)",
            "missing value of --log-format (expected auto, json, console)",
            "unknown environment variable TRIOLET_PEER_SECRT (did you mean TRIOLET_PEER_SECRET?)",
            "unknown setting node.nam in \(file), line 1 (did you mean node.name?)",
            "invalid value of s3.connections in \(file), line 2 (expected a single value)",
            "invalid s3.listen in \(file), line 2: \"nope\" "
                + "(expected host:port, for example 127.0.0.1:7330 or [::1]:7330)",
            "invalid node.capacity in \(file), line 1: \"5XB\" (expected 64MiB to 1024PiB, for example 1.5TB)",
            "invalid --log-level: \"loud\"" + " (expected trace, debug, info, warning, error, critical)",
        ]
        #expect(Set(errors) == Set(expected))
    }

    @Test("A secret is read from its file, unless all users can read it")
    func secretFiles() throws {
        let good = try self.directory.file("good", "s3cr3t-enough\nsecond line\n")
        let configuration = try NodeConfiguration.load(environment: [
            "TRIOLET_ROOT_ACCESS_KEY": "root", "TRIOLET_ROOT_SECRET_KEY_FILE": good,
        ])
        #expect(configuration.root?.secretKey.text == "s3cr3t-enough")
        let open = try self.directory.file("open", "s3cr3t-enough\n", mode: 0o644)
        let errors = self.errors(environment: ["TRIOLET_ROOT_ACCESS_KEY": "root", "TRIOLET_ROOT_SECRET_KEY_FILE": open])
        #expect(errors.count == 1)
        #expect(errors.first?.contains("chmod 600 \(open)") == true)
    }

    @Test("Errors and descriptions contain no secret")
    func secretsStaySecret() throws {
        let secret = "very-secret-thing"
        let errors = self.errors(flags: ["--root-secret-key", secret, "--log-level=loud", "--peer-secret", "short"])
        #expect(errors.count == 3)
        #expect(!errors.joined().contains(secret))
        #expect("\(Secret(secret))" == "(secret)")
        #expect(String(reflecting: Secret(secret)) == "(secret)")
    }

    @Test("A cluster of several nodes needs a secret, a root key and an advertised address")
    func severalNodes() {
        let errors = self.errors(flags: ["--peer-seeds", "10.0.0.2:7332"])
        #expect(errors.count == 3)
        #expect(errors.contains { $0.contains("root.access_key") })
        #expect(errors.contains { $0.hasPrefix("peer.advertise is missing") })
        #expect(errors.contains { $0.contains("peer.secret") })
    }

    @Test("A missing file, a file without settings and invalid YAML are errors")
    func brokenFiles() throws {
        #expect(self.errors(file: "/nonexistent/t.yaml").count == 1)
        for text in ["- a\n- b\n", "just words", "a: [1, \n b", "a: 1\na: 2\n"] {
            let file = try self.directory.file("t.yaml", text)
            #expect(self.errors(file: file).count >= 1, "\(text)")
        }
    }

    @Test("Each setting has a unique flag and variable, and a valid default")
    func table() throws {
        #expect(Set(Setting.all.map(\.flag)).count == Setting.all.count)
        #expect(Set(Setting.all.map(\.variable)).count == Setting.all.count)
        for setting in Setting.all where !setting.standard.hasPrefix("[") {
            #expect(self.errors(flags: [setting.flag, setting.standard]) == [], "\(setting.key)")
        }
    }

    @Test("The settings that a local cluster generates for its nodes are valid")
    func localCluster() throws {
        let directory = ClusterDirectory(self.directory.path)
        // A new cluster checks that its ports are free. The tests with real nodes take those from 20000 on.
        let plan = ClusterPlan(nodes: 3, basePort: 19_400)
        let cluster = try LocalCluster.openOrCreate(directory, plan: plan, environment: [:])
        for number in plan.numbers {
            let text = plan.settings(of: number, in: directory, accessKey: cluster.root.accessKey)
            let file = try self.directory.file("n\(number).yaml", text)
            let configuration = try NodeConfiguration.load(environment: [:], file: file)
            #expect(configuration.node.name == "n\(number)")
            #expect(configuration.peer.seeds.count == 2)
            #expect(configuration.root == cluster.root)
        }
        let again = try LocalCluster.openOrCreate(directory, plan: ClusterPlan(nodes: 5, basePort: 1), environment: [:])
        #expect(again.plan == plan, "An existing cluster keeps its size and ports.")
        #expect(again.root == cluster.root)
    }

    @Test("Trusted proxies are addresses or ranges, and their header needs some")
    func proxies() {
        let header = ["TRIOLET_S3_PROXY_HEADER": "proxy-protocol"]
        func errors(_ list: String) -> [String] {
            self.errors(flags: ["--s3-trusted-proxies", list], environment: header)
        }
        #expect(errors("10.0.0.9, 2001:db8::/32").isEmpty)
        #expect(errors("haproxy,10.0.0.9,10.0.0.0/33").count == 2)
        #expect(errors("0.0.0.0/0,::/0,10.0.0.9/8,10.0.0.8/29,10.0.0.9/29").count == 4)
        #expect(self.errors(environment: header) == ["s3.proxy_header needs s3.trusted_proxies"])
    }

    @Test("docs/reference/settings.md has the table of `triolet config settings`")
    func documentation() throws {
        let page = try Repository.text("docs/reference/settings.md")
        #expect(page.contains(SettingsTable.markdown()), "Replace the table by the output of: triolet config settings")
    }

    @Test("deploy/triolet.yaml is valid, except for its secret files")
    func deployedExample() throws {
        let errors = self.errors(file: Repository.path("deploy/triolet.yaml"))
        let wrong = errors.filter {
            !$0.contains("cannot read /etc/triolet/") && !$0.contains("needs peer.secret")
        }
        #expect(wrong == [])
    }
}

/// Files of the repository.
enum Repository {
    static func path(_ name: String) -> String {
        URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
            .deletingLastPathComponent().deletingLastPathComponent().appendingPathComponent(name).path
    }

    static func text(_ name: String) throws -> String {
        try String(contentsOfFile: self.path(name), encoding: .utf8)
    }
}
