package import Coordinator
import MetadataClient
package import ObjectStore
import Runtime
import StoreModel

extension ObjectCopier {
    /// Executes one copy of a job.
    ///
    /// Copies that transfer content wait for a slot, and are cancelled when the job stops.
    ///
    /// - Returns: false if the target's record shows that an earlier try has already added the copy.
    /// - Throws: `versionGone` if the source's content is deleted, and the errors of ``copy(_:)``.
    /// - Precondition: the caller processes a key in a batch of ``PageRun``.
    @discardableResult
    package func copy(_ copy: JobCopy, under control: JobControl) async throws(ClusterError) -> Bool {
        let request = copy.request
        let wanted = self.metadata.keyring.encryption(request.encryption, in: copy.target.bucket)
        let method = CopyMethod(source: copy.version, request: request, encryption: wanted)
        guard method.movesContent, !copy.version.isMarker else {
            let progress = self.table.unlisted(request.source, to: request.target)
            return try await self.run(copy, progress: progress)
        }
        return try await self.metadata.outsideBatch { () throws(ClusterError) in
            try await self.transfer(copy, under: control)
        }
    }

    private func transfer(_ copy: JobCopy, under control: JobControl) async throws(ClusterError) -> Bool {
        let request = copy.request
        await control.transferSlots.acquire()
        defer { control.transferSlots.release() }
        try control.check()
        let progress = self.table.begin(request.source, to: request.target)
        control.watch(progress)
        defer { control.forget(progress) }
        do throws(ClusterError) {
            let isAdded = try await self.run(copy, progress: progress)
            self.table.end(progress, nil)
            return isAdded
        } catch {
            self.table.end(progress, error)
            throw error
        }
    }
}
