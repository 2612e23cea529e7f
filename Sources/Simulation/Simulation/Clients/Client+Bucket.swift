import Coordinator
import ObjectStore
import SimulatedRuntime
import StoreModel

extension Client {
    func deleteBucket(at member: Member) async {
        let number = self.history.begin("delete the bucket at \(member.name)")
        let call = Call(number, "delete the bucket", member, self.simulator.nanoseconds)
        let bucket = self.cluster.bucket
        let result = await self.execute(call) { coordinator throws(ClusterError) in
            try await coordinator.deleteBucket(bucket)
        }
        switch result {
        case .success?:
            for key in 0..<self.workload.allKeys { self.add(call, key, .read(0)) }
            self.recordBucket(call, .remove)
            self.history.end(number, \.succeeded)
        case .failure(let error)? where error.code == .bucketNotEmpty:
            self.recordBucketFound(call)
            // An open upload keeps the bucket, too.
            if !self.workload.hasUploads {
                self.recordAnyFound(of: Array(0..<self.workload.allKeys), call)
            }
            self.history.end(number, \.refused)
        case .failure(let error)? where error.code == .bucketNotFound:
            self.recordBucketMissing(call)
            self.history.end(number, \.refused)
        case .failure?:
            // The deletion may have been committed, whatever the error.
            self.recordBucket(call, .remove, isKnown: false)
            self.history.end(number, \.failed)
        case nil:
            self.recordBucket(call, .remove, isKnown: false)
            self.history.end(number, \.unknown)
        }
        await self.createBucket(at: member)
    }

    /// - Returns: Whether the bucket is known to exist.
    @discardableResult
    func createBucket(at member: Member) async -> Bool {
        let number = self.history.begin("create the bucket at \(member.name)")
        let call = Call(number, "create the bucket", member, self.simulator.nanoseconds)
        let bucket = self.cluster.bucket
        let result = await self.execute(call) { coordinator throws(ClusterError) in
            try await coordinator.createBucket(bucket, settings: self.cluster.subscribing())
        }
        switch result {
        case .success?:
            self.recordBucket(call, .write(number, if: .absent))
            self.history.end(number, \.succeeded)
            return true
        case .failure(let error)? where error.code == .bucketAlreadyOwned:
            self.recordBucketFound(call)
            self.history.end(number, \.refused)
            return true
        case .failure(let error)? where Self.provesNoWrite(error):
            self.history.end(number, \.failed)
        case .failure?, nil:
            self.recordBucket(call, .write(number, if: .absent), isKnown: false)
            self.history.end(number, \.unknown)
        }
        return false
    }

    // MARK: - Observations of the bucket

    /// Records that the bucket existed at some instant of the operation.
    ///
    /// Only in runs that delete buckets.
    func recordBucketFound(_ call: Call) {
        if self.workload.deletesBuckets { self.recordBucket(call, .present) }
    }

    /// Records that the bucket did not exist.
    func recordBucketMissing(_ call: Call) { self.recordBucket(call, .read(0)) }

    private func recordBucket(_ call: Call, _ action: KeyOperation.Action, isKnown: Bool = true) {
        let operation = KeyOperation(
            number: call.number,
            action,
            invoked: call.start,
            responded: isKnown ? self.simulator.nanoseconds : nil
        )
        self.history.addToBucket(operation)
    }

    /// Records that at least one of these keys existed at some instant of the operation.
    func recordAnyFound(of keys: [Int], _ call: Call) {
        let sight = KeyOperation(
            number: call.number,
            .present,
            invoked: call.start,
            responded: self.simulator.nanoseconds
        )
        if keys.count == 1, let key = keys.first {
            self.history.add(sight, key: key)
        } else {
            self.history.addSighting(History.Sighting(keys: keys, operation: sight))
        }
    }
}
