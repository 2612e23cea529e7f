import ObjectStore
import S3Gateway
import S3Protocol
import StoreModel

// Reads and writes the XML documents of jobs (docs/reference/jobs.md).

extension JobDefinition {
    /// The longest document, in bytes; it has room for two prefixes in which every character is escaped.
    static let documentBytesMax = 32 << 10

    private static let operations: KeyValuePairs<String, Operation> = ["Copy": .copy, "Move": .move, "Delete": .delete]
    private static let existingChoices: KeyValuePairs<String, Existing> = [
        "Replace": .replace, "Keep": .keep, "ReplaceIfDifferent": .replaceIfDifferent,
    ]
    private static let flags: KeyValuePairs<String, Bool> = ["true": true, "false": false]

    /// Parses the request for a job on `bucket`.
    ///
    /// Unknown elements are refused: a misspelled `DryRun` must not start a deletion.
    init(parsing body: [UInt8], bucket: BucketName) throws(S3Error) {
        let document = try XMLNode(parsing: body)
        var fields: [String: String] = [:]
        for child in document.children {
            guard child.children.isEmpty, fields.updateValue(child.text, forKey: child.name) == nil else {
                throw S3Error(.malformedXML)
            }
        }
        func choice<Value>(_ name: String, of values: KeyValuePairs<String, Value>) throws(S3Error) -> Value? {
            guard let text = fields.removeValue(forKey: name) else { return nil }
            if let value = values.first(where: { $0.key == text })?.value { return value }
            throw .invalidArgument("Invalid \(name) (valid: \(values.map(\.key).joined(separator: ", "))).", name, text)
        }
        func keys(_ name: String, in bucket: BucketName) throws(S3Error) -> KeyPrefix {
            guard let text = fields.removeValue(forKey: name), !text.isEmpty || name.hasSuffix("Prefix") else {
                throw S3Error(.invalidRequest, "The job needs the element \(name).")
            }
            guard let prefix = KeyPrefix(text, in: bucket) else { throw S3Error(.keyTooLong) }
            return prefix
        }

        guard document.name == "Job", let operation = try choice("Operation", of: Self.operations) else {
            throw S3Error(.invalidRequest, "Expected a document Job with an Operation.")
        }
        let kind = fields["Key"] == nil ? "Prefix" : "Key"
        let source = try keys(kind, in: bucket)
        var target: KeyPrefix?
        if operation != .delete {
            guard let name = BucketName(fields.removeValue(forKey: "TargetBucket") ?? bucket.text) else {
                throw S3Error(.invalidBucketName)
            }
            target = try keys("Target" + kind, in: name)
        }
        self.init(operation, source, to: target)
        self.isSingleKey = kind == "Key"
        self.includesVersions = try choice("Versions", of: Self.flags) ?? false
        self.isDryRun = try choice("DryRun", of: Self.flags) ?? false
        if operation == .copy { self.keepsTimes = try choice("Preserve", of: Self.flags) ?? false }
        if operation == .move { self.sparesTables = try choice("BreakTables", of: Self.flags) != true }
        if operation != .delete {
            self.existing = try choice("Existing", of: Self.existingChoices) ?? .replace
            self.storageClass = try fields.removeValue(forKey: "StorageClass").map { text throws(S3Error) in
                try StorageClass(headers: [HeaderField("x-amz-storage-class", text)])
            }
        }
        guard !self.includesVersions || self.existing != .replaceIfDifferent else {
            throw S3Error(.invalidRequest, "Versions are not compared: keep or replace existing targets.")
        }
        if let name = fields.keys.min() {
            throw S3Error(.invalidRequest, "This job has no element \(name).")
        }
    }

    /// Writes the XML elements that describe what the job was asked to do.
    fileprivate func write(to writer: inout XMLWriter) {
        let kind = self.isSingleKey ? "Key" : "Prefix"
        writer.element(
            "Operation",
            Self.operations.first { $0.value == self.operation }?.key ?? [.fork: "Fork", .import: "Import"][
                self.operation
            ] ?? "Rollback"
        )
        writer.element("Bucket", self.source.bucket.text)
        writer.element("Snapshot", ifPresent: self.snapshot?.created.snapshotVersion)
        writer.element(kind, XMLWriter.printable(self.source.text))
        if let target = self.target {
            writer.element("TargetBucket", target.bucket.text)
            writer.element("Target" + kind, XMLWriter.printable(target.text))
            writer.element("Existing", ifPresent: Self.existingChoices.first { $0.value == self.existing }?.key)
            writer.element("StorageClass", ifPresent: self.storageClass?.rawValue)
            if self.operation == .copy { writer.element("Preserve", String(self.keepsTimes)) }
        }
        writer.element("Versions", String(self.includesVersions))
        writer.element("DryRun", String(self.isDryRun))
    }
}

extension JobRecord {
    /// Writes the XML elements of a `Job`; the list of keys with problems is included only `withReport`.
    func write(to writer: inout XMLWriter, owner: S3User, withReport: Bool) {
        writer.element("Id", self.id.description)
        writer.element("State", self.stateName)
        writer.owner(owner)
        self.definition.write(to: &writer)
        writer.element("Started", self.created.calendarTime.iso8601)
        writer.element("Runner", ifPresent: self.state.isActive ? self.runner.description : nil)
        let progress = self.progress
        for (name, count) in [
            ("Total", progress.total), ("Done", progress.done), ("Skipped", progress.skipped),
            ("Failed", progress.failed),
        ] {
            writer.element(name + "Keys", String(count.keys))
            writer.element(name + "Bytes", String(count.bytes))
        }
        let milliseconds = self.updated.milliseconds - min(self.updated, self.created).milliseconds
        let rate = Double(progress.processed.keys) * 1_000 / Double(max(1, milliseconds))
        writer.element("ElapsedMilliseconds", String(milliseconds))
        writer.element("KeysPerSecond", String(UInt64(min(rate, 1e15))))
        if self.state == .running, rate > 0 {
            let seconds = Double((progress.total - progress.processed).keys) / rate
            writer.element("SecondsLeft", String(UInt64(min(seconds, 1e15).rounded(.up))))
        }
        for warning in self.warnings { writer.element("Warning", warning) }
        if let failure = self.failure { writer.element("Failure") { failure.write(to: &$0) } }
        for entry in progress.report where withReport {
            writer.element("Problem") { writer in
                writer.element("SourceKey", XMLWriter.printable(entry.key.description))
                entry.problem.write(to: &writer)
            }
        }
    }

    private var stateName: String {
        switch self.state {
        case .counting: self.isCancelling ? "Cancelling" : "Counting"
        case .running: self.isCancelling ? "Cancelling" : "Running"
        case .done: "Done"
        case .cancelled: "Cancelled"
        case .failed: "Failed"
        }
    }
}

extension JobProblem {
    fileprivate func write(to writer: inout XMLWriter) {
        writer.element("Code", self.text.code)
        writer.element("Message", self.text.message)
    }
}
