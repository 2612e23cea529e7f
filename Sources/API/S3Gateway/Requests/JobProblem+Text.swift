import S3Protocol
import StoreModel

extension JobProblem {
    /// The code and the message in a report.
    package var text: (code: String, message: String) {
        switch self {
        case .targetExists: ("TargetExists", "The target exists, and was kept.")
        case .targetIdentical: ("TargetIdentical", "The target is identical, and was kept.")
        case .targetIsBucket: ("TargetIsBucket", "A bucket has no folder marker of its own.")
        case .targetChanged: ("TargetChanged", "The target was written after the job had started.")
        case .sourceChanged: ("SourceChanged", "The source was written after the job had started.")
        case .accessDenied: ("AccessDenied", "The access key lacks a right that this needs.")
        case .keyTooLong: ("KeyTooLong", "The key of the target would exceed 1,024 bytes.")
        case .tooManyVersions: ("TooManyVersions", "The key has more than 100,000 versions.")
        case .dataUnavailable: ("DataUnavailable", "No intact copy of the content could be read.")
        case .unavailable: ("Unavailable", "Too few nodes answered, or the key is too busy.")
        case .internalError: ("InternalError", "A record of the key cannot be read.")
        case .quotaExceeded: ("QuotaExceeded", "A quota of the target is used up.")
        case .storageFull: ("StorageFull", "Too few nodes have free disk space.")
        case .noSuchBucket: ("NoSuchBucket", "A bucket of the job was deleted.")
        case .accessKeyDeleted:
            ("AccessKeyDeleted", "The key of the job was deleted, disabled, or has expired.")
        case .writtenLater: ("WrittenLater", "The key was written after the rollback had started.")
        case .noSuchSnapshot: ("NoSuchSnapshot", "The snapshot of the job was deleted.")
        case .rollbackInProgress: ("RollbackInProgress", "A rollback restores keys of the job.")
        case .interrupted: ("Interrupted", "The rollback was cancelled, or took too long to start.")
        case .customerKeyBlocked: ("AccessDenied", "The bucket of the target blocks SSE-C.")
        case .locked: ("ObjectLocked", "A retention or a legal hold protects a version.")
        case .targetNotVersioned:
            ("TargetNotVersioned", "Old versions need a target with versioning enabled.")
        case .writtenHere: ("WrittenHere", "A client has changed or deleted the key here.")
        case .vanished: ("Vanished", "The source no longer has the key or its newest version.")
        case .opaqueETag:
            ("OpaqueETag", "It is imported, but its ETag is not the MD5 of its content.")
        case .notAtSource: ("NotAtSource", "The source has no current object with this key.")
        case .listedButMissing: ("ListedButMissing", "The source lists it, but does not return it.")
        case .notImported: ("NotImported", "Only the source has it.")
        case .differs: ("Differs", "The source has another version, or other tags or locks.")
        case .sourceUnavailable: ("SourceUnavailable", "The source fails, or does not answer.")
        case .sourceDenied: ("SourceDenied", "The source refuses the request.")
        case .sourceInvalid: ("SourceInvalid", "The answer of the source is not valid.")
        case .sourceDamaged: ("SourceDamaged", "The content does not match its checksum.")
        case .needsCustomerKey:
            ("NeedsCustomerKey", "It is under SSE-C: only its owner can copy it.")
        case .needsClusterKeys:
            ("NeedsClusterKeys", "It is encrypted: set encryption.key_file on all nodes.")
        case .unsupportedMetadata:
            ("UnsupportedMetadata", "Its metadata or tags exceed what S3 allows.")
        case .archived: ("Archived", "It is in an archive: restore it at the source.")
        case .outOfOrder: ("OutOfOrder", "A version is missing below one that is imported already.")
        case .lockNotEnabled: ("LockNotEnabled", "It is locked, and the bucket has no object lock.")
        case .versionsLeftBehind:
            ("VersionsLeftBehind", "It was changed here early, or its versions are not listed.")
        case .targetIncomplete:
            ("TargetIncomplete", "The target is kept, and has fewer versions: an earlier job may have ended there.")
        case .breaksTable:
            (
                "BreaksTable",
                "Nothing was moved, since a table would break (to move it all the same: triolet mv --break-tables)."
            )
        case .widensAccess:
            (
                "WidensAccess",
                "It would get other tags on which a policy depends, or lose its SSE-C"
                    + " (to restore it all the same: --restore-rights)."
            )
        case .hasOldVersions:
            ("HasOldVersions", "Its old versions stay at the source: save them, and accept the loss (--accept-loss).")
        case .unsupportedKey: ("UnsupportedKey", "The other store cannot have this key.")
        case .outdated: ("Outdated", "A client has edited it here, but the source's is newer.")
        case .contentLost:
            ("ContentLost", "A version of it has lost its content here (see triolet repair lost).")
        case .lossUnknown:
            (
                "LossUnknown",
                "Disks or nodes have failed during the search for lost content, or a disk is"
                    + " being scanned: see triolet status, and run again."
            )
        case .opaqueETagsFound:
            (
                "OpaqueETagsFound",
                "Objects with OpaqueETag may be damaged at the source, so the move is not finished:"
                    + " check them, and then accept them in the finish (--accept-opaque-etags)."
            )
        case .keysFailed:
            ("KeysFailed", "Keys have failed, so the move is not finished.")
        }
    }
}
