import CommandSupport
import Foundation
import StoreModel
import TestSupport
import Testing

@testable import NodeSettings
@testable import triolet

struct MinIOOptionsTests {
    private let directory: TemporaryDirectory

    init() throws { self.directory = try TemporaryDirectory() }

    private func options(_ arguments: [String], _ environment: [String: String] = [:]) -> MinIOOptions {
        MinIOOptions(arguments: arguments, environment: environment)
    }

    @Test("The usual command and variables of a compose file start the same server")
    func composeFile() throws {
        let options = self.options(
            [self.directory.path, "--console-address", ":9001", "--address", ":9000"],
            [
                "MINIO_ROOT_USER": "admin", "MINIO_ROOT_PASSWORD": "password123", "MINIO_REGION": "eu-west-1",
                "MINIO_UPDATE": "off", "PATH": "/bin",
            ]
        )
        let configuration = try options.configuration()
        #expect(configuration.s3.listen.description == "0.0.0.0:9000")
        #expect(configuration.s3.region == "eu-west-1")
        #expect(configuration.console?.listen.description == "0.0.0.0:9001")
        #expect(configuration.node.data == self.directory.path)
        #expect(configuration.root == .init(accessKey: "admin", secretKey: Secret("password123")))
        #expect(options.ignored == ["MINIO_UPDATE"])
        #expect(configuration.startupLog.count { $0.message == "option of MinIO translated" } == 6)
        #expect(!configuration.startupLog.contains { "\($0.metadata)".contains("password123") })
    }

    @Test("The default port is that of MinIO, and a key is generated instead of minioadmin")
    func defaults() throws {
        let configuration = try self.options([self.directory.path]).configuration()
        #expect(configuration.s3.listen.description == "0.0.0.0:9000")
        #expect(configuration.root == nil && configuration.printsNewRootKey)
        #expect(configuration.startupLog.last?.message.contains("not MinIO's minioadmin") == true)
    }

    @Test("Old names of the keys and files with secrets are read")
    func keys() throws {
        // Containers get secrets that all their users can read.
        let file = try self.directory.file("password", "from-a-file\n", mode: 0o444)
        let configuration = try self.options(
            [self.directory.path],
            ["MINIO_ACCESS_KEY": "old", "MINIO_SECRET_KEY": "ignored-secret", "MINIO_ROOT_PASSWORD_FILE": file]
        ).configuration()
        #expect(configuration.root == .init(accessKey: "old", secretKey: Secret("from-a-file")))
    }

    @Test("Empty folders in the data directory are buckets, as compose files make them")
    func folders() throws {
        for name in ["loki-data", "loki-ruler", "rows", "full/inner", "Not-a-bucket"] {
            try FileManager.default.createDirectory(
                atPath: self.directory.path + "/" + name,
                withIntermediateDirectories: true
            )
        }
        let configuration = try self.options([self.directory.path], ["TRIOLET_BUCKETS": "own"]).configuration()
        #expect(configuration.buckets.map(\.text) == ["own", "loki-data", "loki-ruler"])
    }

    @Test(
        "Options that change what happens to data are errors that name them",
        arguments: ["MINIO_KMS_KES_ENDPOINT", "MINIO_STORAGE_CLASS_STANDARD"]
    )
    func refusedVariables(name: String) {
        let options = self.options([self.directory.path], [name: "EC:2"])
        #expect(options.errors.count == 1 && options.errors.first?.contains(name) == true)
        #expect(throws: ConfigurationError.self) { try options.configuration() }
    }

    @Test("Errors of settings have the names that were given")
    func givenNames() {
        let options = self.options([self.directory.path], ["MINIO_ROOT_USER": "admin", "MINIO_ROOT_PASSWORD": "short"])
        let error = #expect(throws: ConfigurationError.self) { try options.configuration() }
        #expect(error?.errors.first?.hasSuffix("MINIO_ROOT_PASSWORD, MINIO_ROOT_USER)") == true)
    }

    @Test("Several directories, hosts and the data of MinIO are errors; unknown flags are ignored")
    func refusedArguments() throws {
        for arguments in [[], ["/a", "/b"], ["/data{1...4}"], ["http://n{1...4}/data"]] {
            #expect(self.options(arguments).errors.count == 1, "\(arguments)")
        }
        try FileManager.default.createDirectory(
            atPath: self.directory.path + "/.minio.sys",
            withIntermediateDirectories: false
        )
        let error = self.options([self.directory.path]).errors.first
        #expect(error?.contains("has data of MinIO") == true)
        let options = self.options(["--ftp", "address=:8021", "--quiet", "/data", "--address"])
        #expect(Set(options.ignored) == ["--ftp", "--quiet"])
        #expect(options.errors == ["missing value of --address"])
    }
}
