import CommandSupport
import Foundation
import NIOCore
import StoreModel
import TestSupport
import Testing

@testable import NodeProcess
@testable import NodeSettings
@testable import triolet

@Suite(.timers)
struct LocalClusterTests {
    @Test("A process is identified by id and start time, so that a reused id gets no signal")
    func processIdentity() throws {
        let directory = try TemporaryDirectory()
        let own = try #require(ChildProcess(id: getpid()))
        #expect(own.isRunning)
        let file = directory.path + "/pid"
        try own.remember(in: file)
        #expect(ChildProcess(file: file) == own)
        let other = try directory.file("other", "\(getpid()) \(own.startTicks + 1)\n")
        #expect(ChildProcess(file: other)?.isRunning == false)
        for text in ["", "x 1", "-5 1", "5"] {
            #expect(ChildProcess(file: try directory.file("bad", text)) == nil)
        }
    }

    @Test("The end of a killed process is detected")
    func processEnd() async throws {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/bin/sleep")
        process.arguments = ["600"]
        try process.run()
        let child = try #require(ChildProcess(id: process.processIdentifier))
        #expect(await !child.ended(within: .milliseconds(50)))
        child.send(SIGKILL)
        #expect(await child.ended(within: .seconds(40)))
    }

    @Test("A process runs until its last thread has exited, not only its main thread")
    func lastThread() async throws {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        let script = """
            import ctypes, threading, time
            threading.Thread(target=time.sleep, args=[600]).start()
            ctypes.CDLL(None).pthread_exit(None)
            """
        process.arguments = ["python3", "-c", script]
        try process.run()
        let id = process.processIdentifier
        defer { kill(id, SIGKILL) }
        while try !String(contentsOfFile: "/proc/\(id)/stat", encoding: .utf8).contains(") Z ") {
            try await Task.sleep(for: .milliseconds(10))
        }
        let child = try #require(ChildProcess(id: id))
        #expect(child.isRunning)
        child.send(SIGKILL)
        #expect(await child.ended(within: .seconds(40)))
    }

    @Test("A data directory is locked; the error names the process that uses it")
    func oneNodePerDirectory() throws {
        let directory = try TemporaryDirectory()
        let path = directory.path + "/new/data"
        let directoryInUse = try DataDirectory.open(path, reserveBytes: 16 << 20)
        let failure = #expect(throws: Failure.self) {
            try DataDirectory.open(path, reserveBytes: 16 << 20)
        }
        #expect(failure?.description.contains("process \(getpid())") == true)
        #expect(try directoryInUse.space().sizeBytes > 0)
    }

    @Test("A first start overwrites no file of another program", arguments: ["format", "lock", "ballast"])
    func foreignFile(name: String) throws {
        let directory = try TemporaryDirectory()
        let file = directory.path + "/" + name
        try "my notes".write(toFile: file, atomically: false, encoding: .utf8)
        let failure = #expect(throws: Failure.self) { try DataDirectory.open(directory.path, reserveBytes: 16 << 20) }
        #expect(failure?.description.contains("would overwrite \(file)") == true)
        #expect(try String(contentsOfFile: file, encoding: .utf8) == "my notes")
    }

    @Test("A first start that was interrupted can be repeated")
    func interruptedStart() throws {
        let directory = try TemporaryDirectory()
        try "4711\n".write(toFile: directory.path + "/lock", atomically: false, encoding: .utf8)
        try "".write(toFile: directory.path + "/format", atomically: false, encoding: .utf8)
        _ = try DataDirectory.open(directory.path, reserveBytes: 16 << 20)
        #expect(DirectoryFormat.ofCreation(directory.path) == .newest)
    }

    @Test("A root key is generated once, and only its owner can read the file")
    func rootKey() throws {
        let directory = try TemporaryDirectory()
        let key = try RootKeyFile.readOrCreate(in: directory.path)
        #expect(try RootKeyFile.readOrCreate(in: directory.path) == key)
        #expect(key.accessKey.hasPrefix("TRIO"))
        #expect(key.accessKey.count == 20)
        #expect(key.secretKey.text.count == 40)
        let attributes = try FileManager.default.attributesOfItem(atPath: directory.path + "/" + RootKeyFile.name)
        #expect((attributes[.posixPermissions] as? NSNumber)?.intValue == 0o600)
    }

    @Test("Nodes of a local cluster do not inherit settings that differ between nodes")
    func childEnvironment() {
        let environment = LocalCluster.environment([
            "TRIOLET_NODE_NAME": "x", "TRIOLET_PEER_SECRET": "x", "TRIOLET_CONFIG": "x", "TRIOLET_BUCKETS": "raw",
            "TRIOLET_LOG_LEVEL": "debug", "PATH": "/bin", "TRIOLET_ROOT_ACCESS_KEY": "x",
        ])
        #expect(environment == ["TRIOLET_BUCKETS": "raw", "TRIOLET_LOG_LEVEL": "debug", "PATH": "/bin"])
    }

    @Test("The settings of every supported client have the keys and the address")
    func clientSettings() {
        let settings = ClientSettings(
            address: SocketName(host: "127.0.0.1", port: 7_330),
            region: "local",
            key: .init(accessKey: "ACCESS", secretKey: Secret("SECRET"))
        )
        for name in ClientSettings.names {
            let text = settings.text(for: name) ?? ""
            for part in ["ACCESS", "SECRET", "127.0.0.1:7330"] {
                #expect(text.contains(part), "\(name) lacks \(part)")
            }
        }
        #expect(settings.text(for: "netscape") == nil)
    }
}

struct DemoTests {
    @Test("Generated content has the requested size and is the same for every reader")
    func content() throws {
        let content = DemoContent.generated(bytes: 2_500_001)
        var reader = try content.reader()
        var count = 0
        while let part = try reader.next() { count += part.readableBytes }
        #expect(count == 2_500_001)
        #expect(try content.hash() == content.hash())
        #expect(try DemoContent.generated(bytes: 2_500_000).hash() != content.hash())
    }

    @Test("Samples of several nodes are summed by name and labels")
    func samples() {
        var before = MetricSample()
        before.add("# TYPE a counter\na{how=\"x\"} 1\na{how=\"y\"} 2\nab 100\n")
        var after = MetricSample()
        after.add("a{how=\"x\"} 5\na{how=\"y\"} 2\nab 100\n")
        after.add("a{how=\"x\"} 1\nbroken\n")
        #expect(after.sum("a") == 8)
        #expect(after.sum("a", ["how": "x"]) == 6)
        #expect(after.more(than: before, "a", ["how": "x"]) == 5)
        #expect(after.more(than: before, "ab") == 0)
        #expect(after.sum("missing") == 0)
    }
}
