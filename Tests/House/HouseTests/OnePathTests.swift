import Foundation
import Testing

/// A rule that stands in one place cannot be forgotten by a second path.
struct OnePathTests {
    /// The names of the files in which a line of code has the text, outside of the layer Core.
    private func files(with text: String) throws -> Set<String> {
        let found = try SourceFile.all(in: "Sources").filter { file in
            file.layer != "Core" && file.code.contains { $0.text.has(text) }
        }
        return Set(found.map { ($0.path as NSString).lastPathComponent })
    }

    @Test("Only a draft builds a change that adds a version")
    func draft() throws {
        let draft = "VersionDraft+Commit.swift"
        for change in [
            "CompleteUploadChange(", "PrepareRenameChange(", "RestoreChange(", "ImportChange(.add", "AppendChange(",
        ] {
            #expect(try self.files(with: change) == [draft], "\(change)")
        }
        // The receiver decodes what the draft of another node has built.
        #expect(try self.files(with: "PutChange(") == [draft, "ChangeReceiver.swift"])
    }

    @Test("A new user of drafts needs its way in cluster/clients/ways.py")
    func ways() throws {
        // A recovery is no way of clients: it fills a new cluster with versions as they were. Nor is an import;
        // cluster/clients/imports crosses it with the rules.
        #expect(
            try self.files(with: ".withDraft(") == [
                "ObjectWriter.swift", "ObjectCopier.swift", "ObjectCopier+Jobs.swift", "ObjectRenamer.swift",
                "UploadCompleter.swift", "Coordinator+Restore.swift", "VersionTransfer.swift", "ObjectAppender.swift",
            ]
        )
    }

    @Test("Only the authorizer asks whether a user is root")
    func root() throws {
        // A user stores the flag.
        #expect(try self.files(with: ".isRoot") == ["Authorizer.swift", "Credentials.swift"])
    }

    @Test("No two pages of the protocol define a rule with the same name")
    func rules() throws {
        var pages: [Substring: Set<String>] = [:]
        for page in try SourceFile.all(in: "docs/protocol", ["md"]) {
            for line in page.lines {
                let rule = line.prefixMatch(of: /(?:\| |[*-] )?\*{0,2}([A-Z]+-?[0-9]+)(?:\.| \||\*\*)/)
                if let rule { pages[rule.1, default: []].insert(page.path) }
            }
        }
        #expect(pages.count > 100)
        #expect(pages.filter { $0.value.count > 1 }.keys.sorted() == [])
    }
}
