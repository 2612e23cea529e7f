import CommandSupport
import Glibc
import NodeProcess
import NodeSettings
import OutgoingHTTP
import Platform
import S3Client

/// An upload or a download of files: the part of `triolet cp` that no node can do.
///
/// A transfer lists its items as a stream, and copies a few at a time. An item is copied whole or not at all. The
/// failure of one item does not stop the others, unless they would all fail alike.
protocol Transfer: Sendable {
    var client: TransferClient { get }

    /// Words an error of the local file system; the name of the source precedes the text.
    func describe(_ error: SystemError) -> String

    /// Calls `visit` for each item, and changes nothing.
    func forEachItem(_ visit: (TransferItem) async throws -> Void) async throws
}

/// One file, object or empty folder of a transfer.
struct TransferItem: Sendable {
    enum Outcome: Sendable {
        /// `isVerified` is false if only the length of the content could be compared.
        case copied(bytes: UInt64, isVerified: Bool = true)
        /// `--existing` has kept the target.
        case kept
        /// The user has asked not to copy such items.
        case leftOut(String)
    }

    /// The path or the address of the source.
    let name: String
    /// The size at the time of the listing; nil if the item will not be copied.
    var bytes: UInt64?
    let copy: @Sendable (TransferProgress.Meter) async throws -> Outcome
}

extension Transfer {
    /// Counts the items and their bytes; a dry run also reports those that would not be copied.
    func count(into progress: TransferProgress) async throws {
        try await self.forEachItem { item in
            try Task.checkCancellation()
            if let bytes = item.bytes { return progress.expect(bytes: bytes) }
            if progress.report.isDryRun { try await self.copy(item, recordingIn: progress) }
        }
    }

    /// Copies all items, and records the outcome of each.
    ///
    /// - Throws: the error that has ended the transfer early.
    func run(recordingIn progress: TransferProgress) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            var started = 0
            try await self.forEachItem { item in
                try Task.checkCancellation()
                if started >= TransferClient.requestsMax { try await group.next() }
                started += 1
                group.addTask { try await self.copy(item, recordingIn: progress) }
            }
            for try await _ in group {}
        }
    }

    /// Describes an error for the user; `subject` is a path or an address.
    func failure(_ error: any Error, about subject: String) -> Failure {
        let cause: Failure
        switch error {
        case let failure as Failure: cause = failure
        case let error as SystemError:
            cause = Failure(self.describe(error), error.number == ENOENT ? .notFound : .failed)
        default: cause = self.client.s3.failure(error)
        }
        return Failure(Terminal.printable("\(subject): \(cause)"), cause.kind)
    }

    private func copy(_ item: TransferItem, recordingIn progress: TransferProgress) async throws {
        let meter = TransferProgress.Meter(of: progress)
        do {
            progress.record(try await item.copy(meter), of: item)
        } catch {
            guard !Task.isCancelled, !Self.affectsAllItems(error) else { throw error }
            progress.record(self.failure(error, about: item.name), of: item)
            // A server may fail to deliver one damaged object, so a single outage ends nothing.
            guard progress.outagesInARow <= 2 * TransferClient.requestsMax else { throw error }
        }
    }

    private static func affectsAllItems(_ error: any Error) -> Bool {
        switch error {
        case HTTPFailure.notConnected, HTTPFailure.untrusted: true
        case let error as SystemError: [ENOSPC, EDQUOT, EROFS].contains(error.number)
        case let failure as S3Failure:
            [
                "ExpiredToken", "InvalidAccessKeyId", "InvalidStorageClass", "NoSuchBucket", "RequestTimeTooSkewed",
                "SignatureDoesNotMatch",
            ].contains(failure.code)
        default: false
        }
    }
}
