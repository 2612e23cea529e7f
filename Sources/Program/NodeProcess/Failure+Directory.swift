import ChunkStore
import CommandSupport
import MetadataStore
import NodeSettings
import Runtime
import StorageNode

/// Errors of a node that cannot start from its data directory.
extension Failure {
    init(unusable path: String, _ error: EngineError) {
        switch error {
        case .full: self = .noRoom(path)
        case .failed(let text): self = .unusable(path, text)
        }
    }

    init(unusable path: String, _ error: StorageNodeError) {
        switch error {
        case .rows(.full), .chunks(.full): self = .noRoom(path)
        case .rows(.damaged(let text)) where text == MetadataStore.retiredText:
            self.init(retired: path)
        case .rows(.failed(let text)), .rows(.damaged(let text)):
            self = .unusable(path, "rows: \(text)")
        case .chunks(.failed(let text)): self = .unusable(path, "chunks: \(text)")
        case .chunks(let error): self = .unusable(path, "chunks: \(error)")
        }
    }

    init(retired path: String) {
        self.init(
            "cannot serve from \(path): it was restored to an earlier state, and lacks writes"
                + " that it has acknowledged\n" + "To restore all nodes from copies, see: triolet recover --help\n"
                + "Otherwise move the directory away, start the node, and run on another one:"
                + " triolet layout replace NAME",
            .unusable
        )
    }

    static func noRoom(_ path: String) -> Failure {
        Failure(
            "no space left on the file system of \(path): remove other files or enlarge it"
                + " (128 MiB are enough); do not delete files of the node"
        )
    }

    private static func unusable(_ path: String, _ reason: String) -> Failure {
        Failure(
            "cannot serve from \(path): \(reason)\n"
                + "If files are corrupt, do not repair them: the node may have lost acknowledged"
                + " writes.\nThe other nodes have all acknowledged data. Move the directory away"
                + " and replace the node: triolet layout replace NAME",
            .unusable
        )
    }
}
