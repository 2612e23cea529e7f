import ArgumentParser
import CommandSupport
import FoundationEssentials
import NodeSettings
import S3Gateway
import S3Protocol

struct EnvCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "env",
        abstract: "Print client settings for the local cluster, or for this machine's node.",
        discussion: "For aws, boto3 and most other clients:  eval \"$(triolet env)\"",
        example: "env --for rclone"
    )

    @OptionGroup var location: ClusterCommand.Location

    @Option(
        name: .customLong("for"),
        help: ArgumentHelp("The client: \(ClientSettings.names.joined(separator: ", ")).", valueName: "client")
    ) var client = "aws"

    @Option(help: "Number of the node to connect to.") var node = 1

    func run() async throws {
        let settings = try await self.settings()
        guard let text = settings.text(for: self.client) else {
            let nearest = NearestName.of(self.client, among: ClientSettings.names)
            throw Failure(
                "unknown client \"\(self.client)\""
                    + (nearest.map { " (did you mean \($0)?)" }
                        ?? " (valid: \(ClientSettings.names.joined(separator: ", ")))"),
                .usage
            )
        }
        Terminal.print(text)
    }

    private func settings() async throws -> ClientSettings {
        var directory = ClusterDirectory(self.location.directory)
        let files = FileManager.default
        if !files.fileExists(atPath: directory.plan), let node = try NodeConfiguration.ofThisMachine() {
            directory = ClusterDirectory(node.node.data)
            guard files.fileExists(atPath: directory.plan) else {
                return try await ClientSettings(node)
            }
        }
        let cluster = try LocalCluster.open(directory)
        try cluster.check(self.node)
        return ClientSettings(
            address: cluster.plan.s3(self.node),
            region: defaultRegion,
            key: cluster.root
        )
    }
}

/// Settings of well-known S3 clients for a node.
struct ClientSettings: Sendable {
    static let names = ["aws", "rclone", "s3cmd", "restic", "duckdb", "terraform"]

    let address: SocketName
    let region: String
    let key: NodeConfiguration.RootKey
    var hasTLS = false

    private var origin: String { (self.hasTLS ? "https://" : "http://") + "\(self.address)" }

    /// Quotes a value unless a shell takes it literally: users pass the output to `eval`.
    static func shellWord(_ text: String) -> String {
        let isPlain = text.allSatisfy {
            $0.isASCII && ($0.isLetter || $0.isNumber || "+-./:=_".contains($0))
        }
        if isPlain { return text }
        return "'" + text.unicodeScalars.map { $0 == "'" ? #"'\''"# : String($0) }.joined() + "'"
    }

    /// nil for an unknown client.
    func text(for client: String) -> String? {
        let access = self.key.accessKey
        let secret = self.key.secretKey.text
        let keys = """
            export AWS_ACCESS_KEY_ID=\(Self.shellWord(access))
            export AWS_SECRET_ACCESS_KEY=\(Self.shellWord(secret))
            """
        switch client {
        case "aws":
            return """
                \(keys)
                export AWS_REGION=\(Self.shellWord(self.region))
                export AWS_DEFAULT_REGION=\(Self.shellWord(self.region))
                export AWS_ENDPOINT_URL=\(self.origin)
                """
        case "rclone":
            let values = [
                ("TYPE", "s3"), ("PROVIDER", "Other"), ("ENDPOINT", "\(self.origin)"), ("ACCESS_KEY_ID", access),
                ("SECRET_ACCESS_KEY", secret), ("REGION", self.region),
            ]
            return values.map { "export RCLONE_CONFIG_TRIOLET_\($0.0)=\(Self.shellWord($0.1))" }.joined(separator: "\n")
                + "\n# then: rclone ls triolet:BUCKET"
        case "s3cmd":
            return """
                # for ~/.s3cfg, or a file given as: s3cmd --config=FILE
                [default]
                access_key = \(access)
                secret_key = \(secret)
                host_base = \(self.address)
                host_bucket = \(self.address)
                bucket_location = \(self.region)
                use_https = \(self.hasTLS ? "True" : "False")
                """
        case "restic":
            return """
                \(keys)
                export RESTIC_REPOSITORY=s3:\(self.origin)/restic
                # then: restic init
                """
        case "duckdb":
            return """
                CREATE SECRET (TYPE s3, KEY_ID '\(access)', SECRET '\(secret)',
                    ENDPOINT '\(self.address)', REGION '\(self.region)',
                    URL_STYLE 'path', USE_SSL \(self.hasTLS));
                """
        case "terraform":
            return """
                terraform {
                  backend "s3" {
                    bucket                      = "terraform"
                    key                         = "terraform.tfstate"
                    region                      = "\(self.region)"
                    access_key                  = "\(access)"
                    secret_key                  = "\(secret)"
                    endpoints                   = { s3 = "\(self.origin)" }
                    use_path_style              = true
                    use_lockfile                = true
                    skip_credentials_validation = true
                    skip_requesting_account_id  = true
                    skip_metadata_api_check     = true
                    skip_region_validation      = true
                  }
                }
                """
        default: return nil
        }
    }
}

extension ClientSettings {
    /// Longest time in which a node that was just started generates its root key.
    private static let startTimeout = Duration.seconds(10)

    /// Settings for the root user of a node on this machine.
    init(_ configuration: NodeConfiguration) async throws {
        let listen = configuration.s3.listen
        let file = configuration.node.data + "/" + RootKeyFile.name
        let deadline = ContinuousClock.now + Self.startTimeout
        while configuration.root == nil, ContinuousClock.now < deadline, !FileManager.default.fileExists(atPath: file) {
            try await Task.sleep(for: .milliseconds(50))
        }
        self.init(
            address: listen.isWildcard ? SocketName(host: "127.0.0.1", port: listen.port) : listen,
            region: configuration.s3.region,
            key: try configuration.root ?? RootKeyFile.read(file),
            hasTLS: configuration.tls != nil
        )
    }
}
