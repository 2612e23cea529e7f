import Foundation
import Testing

/// Lint rules that the formatter and the compiler do not have.
struct TidyTests {
    /// Reports every line of code that contains one of `words`.
    private func refuse(
        _ words: [String],
        in files: [SourceFile],
        unless isAllowed: (SourceFile, String) -> Bool = { _, _ in false }
    ) {
        for file in files {
            for word in words {
                for (number, line) in file.code where line.has(word) && !isAllowed(file, line) {
                    Issue.record("\(file.path):\(number): \(word)")
                }
            }
        }
    }

    @Test("No line is longer than 120 columns, comments included")
    func columns() throws {
        var files = try SourceFile.all(in: "Sources", ["swift", "c", "h"])
        files += try SourceFile.all(in: "Tests")
        files.append(try SourceFile("Package.swift"))
        #expect(files.count > 100)
        for file in files {
            for (index, line) in file.lines.enumerated() where line.utf8.count > 120 && line.count > 120 {
                Issue.record("\(file.path):\(index + 1): \(line.count) columns")
            }
        }
    }

    @Test("No comment marks unfinished work")
    func unfinished() throws {
        // Concatenated, so that this file passes.
        let marks = ["TO" + "DO", "FIX" + "ME", "XX" + "X"]
        for file in try SourceFile.all(in: "Sources", ["swift", "c", "h"]) + SourceFile.all(in: "Tests") {
            for (index, line) in file.lines.enumerated() {
                for mark in marks where line.has(mark) {
                    Issue.record("\(file.path):\(index + 1): \(mark)")
                }
            }
        }
    }

    @Test("No module and no test is a placeholder")
    func placeholders() throws {
        for file in try SourceFile.all(in: "Sources") + SourceFile.all(in: "Tests") {
            #expect(!file.path.hasSuffix("/Placeholder.swift"), "\(file.path)")
        }
    }

    @Test("Only commands print; modules log")
    func printing() throws {
        let commands: Set = ["CommandSupport", "triolet", "triolet-sim"]
        let files = try SourceFile.all(in: "Sources").filter {
            !commands.contains($0.target) && !$0.path.has("/API/Commands/")
        }
        self.refuse([" print(", "dump(", "debugPrint("], in: files) { _, line in
            line.contains("func ")
        }
    }

    @Test("A message that the console may show names a flag only in parentheses, which the console leaves out")
    func flags() throws {
        // Only S3 clients get the messages of the first three files, and the last two build whole commands.
        let others = [
            "MinIOExtensions", "GatewayRequest", "ReplicationFeature+Operations", "StatusReport+Cluster", "NodeMonitor",
        ]
        let folders = [
            "Core", "Cluster", "API/S3Gateway", "API/AdminAPI", "API/AdminCore", "Features", "Program/Administration",
        ]
        for file in try folders.flatMap({ try SourceFile.all(in: "Sources/" + $0) })
        where !file.path.has("/Commands/") && !others.contains(where: { file.path.hasSuffix("/\($0).swift") }) {
            for (index, line) in file.lines.enumerated() where line.has("--") && line.has("\"") && !line.has("//") {
                let text = line.replacing(/\\\([^()]*\)/, with: "").replacing(
                    /\((?:[^()"]* )?--[a-z][^()"]*\)/,
                    with: ""
                )
                #expect(!text.contains(/[ "]--[a-z]/), "\(file.path):\(index + 1)")
            }
        }
    }

    @Test("Nothing is public, and no error ends the process")
    func access() throws {
        let files = try SourceFile.all(in: "Sources")
        self.refuse(["public ", "open class", "try!", "fatalError("], in: files)
    }

    @Test(
        "Code that turns off a check of the compiler gives the reason",
        arguments: [
            ("@unchecked Sendable", "nchecked"), ("nonisolated(unsafe)", "nsafe"), ("Task.detached", "etached"),
        ]
    )
    func reasons(word: String, reason: String) throws {
        for file in try SourceFile.all(in: "Sources") + SourceFile.all(in: "Tests") {
            for (number, line) in file.code where line.has(word) {
                let comments = file.comments(around: number, above: 8, below: 4)
                #expect(
                    comments.contains(reason),
                    "\(file.path):\(number): \(word) without a comment that gives the reason"
                )
            }
        }
    }

    @Test("Simulated code has no clock, randomness, thread or task of its own")
    func environment() throws {
        let files = try SourceFile.all(in: "Sources").filter {
            Modules.simulated.contains($0.target)
        }
        self.refuse(
            [
                "Date()", "ContinuousClock", "SuspendingClock", "Task.sleep", " Task {", "(Task {", "Task.detached",
                "Task.immediate", "SystemRandomNumberGenerator", ".shuffled()", ".randomElement()", "DispatchQueue",
                "Thread(", "usleep(", "UUID()",
            ],
            in: files
        )
        self.refuse([".random(in:"], in: files) { _, line in line.contains("using:") }
    }

    @Test("The product runs no other store, shell or program")
    func shortcuts() throws {
        let files = try SourceFile.all(in: "Sources")
        // `triolet cluster up` and `triolet demo` start nodes as child processes.
        let starters = ["Process()", "posix_spawn", "popen(", "execv", " system("]
        self.refuse(starters, in: files) { file, line in
            file.path.hasPrefix("Sources/Program/triolet/") || line.contains("func ")
        }
        let names = ["minio", "seaweed", "ceph", "aws s3", "rclone", "s3cmd", "boto3", "awscli"]
        // Commands and error responses name other programs for their users.
        for file in files where file.layer != "Program" && !file.path.has("/API/") {
            guard names.contains(where: file.text.lowercased().has) else { continue }
            for (index, line) in file.lines.enumerated() {
                let code = line.range(of: "//").map { String(line[..<$0.lowerBound]) } ?? line
                // Records say which of their values were written for MinIO, in identifiers such as `isOfMinIO`.
                let start = code.prefix { $0 != "\"" }
                let checked = start.replacing(/(of|Of|In)MinIO/, with: "") + code.dropFirst(start.count)
                for name in names where checked.lowercased().contains(name) {
                    Issue.record("\(file.path):\(index + 1): \(name)")
                }
            }
        }
    }
}
