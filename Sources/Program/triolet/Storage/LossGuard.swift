import AdminAPI
import Administration
import NodeSettings

/// The question before a command gives up a disk or a node.
extension AdminOptions {
    /// The longest wait for the repair rounds that count the lost content.
    private static var countTimeout: Duration { .seconds(10) }

    /// Says how much content the responding nodes lack; nil if they are known to lack none.
    func lossText() async throws -> String? {
        let deadline = ContinuousClock.now + Self.countTimeout
        var content = try await self.status().content
        while content?.lostChunks == nil, ContinuousClock.now < deadline {
            try await Task.sleep(for: .milliseconds(500))
            content = try await self.status().content
        }
        guard let chunks = content?.lostChunks, let bytes = content?.lostBytes else {
            return "whether it has the only copy of some content is unknown, checking"
                + " (see triolet status)"
        }
        return chunks == 0
            ? nil
            : "it may have the only copy of \(ByteSize.text(bytes: bytes)) in \(chunks) chunks"
                + " (see triolet repair lost)"
    }

    /// Refuses to give up `subject` without `--yes`, unless no content is known to depend on it.
    func confirmLoss(of subject: String, isConfirmed: Bool) async throws {
        guard !isConfirmed, let text = try await self.lossText() else { return }
        throw Failure("\(subject) is not given up: \(text); add --yes to confirm", .usage)
    }
}
