import AdminAPI
import Administration
import ArgumentParser
import CommandSupport
import FoundationEssentials
import NIOHTTP1
import NodeSettings

/// Shows and changes the layout: which nodes are replicas of which partitions.
struct LayoutCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "layout",
        abstract: "Show the nodes of the cluster; add, change, replace and remove nodes.",
        verbs: [Show.self, Replace.self, Add.self, Set.self, Remove.self, GiveUp.self, Forget.self]
    )

    struct Show: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show",
            abstract: "List all nodes. Exit code 3 while a layout change is in progress.",
            example: "layout show"
        )

        @OptionGroup var port: AdminOption

        func run() async throws {
            let report = try await self.port.layout()
            try self.port.print(report, LayoutText.lines(report))
            try ExitCode.degraded(if: report.state != .stable)
        }
    }

    struct Replace: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "replace",
            abstract: "Replace a member by a waiting node.",
            example: "layout replace n2 n5"
        )

        @Argument(help: "The member: its name or a prefix of its id.") var old: String
        @Argument(help: "The waiting node: name, prefix of its id or peer address. Default: same name.") var new:
            String?

        @Flag(help: "Also replace a member that is down and may have the only copy of some content.") var yes = false

        @OptionGroup var change: LayoutChangeOptions

        func run() async throws {
            try await self.change.run(.init(replace: .init(old: self.old, new: self.new)), isConfirmed: self.yes)
        }
    }

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Add a waiting node.",
            example: "layout add n4 --plan"
        )

        @Argument(help: "The waiting node: name, prefix of its id or peer address. None lists them.") var node: String?

        @OptionGroup var change: LayoutChangeOptions

        func run() async throws {
            if let node { return try await self.change.run(.init(add: node)) }
            let waiting = try await self.change.port.layout().nodes.filter { $0.state == .waiting }
            try self.change.port.print(
                waiting,
                LayoutText.table(waiting),
                empty: "no node is waiting (one that is in no peer.seeds is added by its peer address)"
            )
        }
    }

    struct Set: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Change a member in place; only the partitions that must move do so.",
            example: "layout set n4 --capacity 8TiB"
        )

        @Argument(help: "The member: its name or a prefix of its id.") var node: String

        @Option(help: "Its failure domain.") var zone: String?

        @Option(help: "Its weight, for example 8TB.") var capacity: String?

        @Option(help: "Its peer address, host:port; the node has to listen there already.") var address: String?

        @OptionGroup var change: LayoutChangeOptions

        func validate() throws {
            guard self.zone != nil || self.capacity != nil || self.address != nil else {
                throw ValidationError("nothing to set (valid: --zone, --capacity, --address)")
            }
        }

        func run() async throws {
            try await self.change.run(
                .init(
                    set: .init(
                        node: self.node,
                        zone: self.zone,
                        capacity: try self.capacity.map(ByteSize.argument),
                        address: self.address
                    )
                )
            )
            guard !self.change.plan else { return }
            Terminal.printError("Put the same values into the file of \(self.node).")
        }
    }

    struct Forget: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "forget",
            abstract: "Remove the row of a node that has left.",
            example: "layout forget n2"
        )

        @Argument(help: "The former member: its name or a prefix of its id.") var node: String

        @OptionGroup var change: LayoutChangeOptions

        func run() async throws { try await self.change.run(.init(forget: self.node)) }
    }

    struct GiveUp: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "give-up",
            abstract: "End a layout change without the content that no running node has.",
            discussion: "`triolet repair lost` lists those objects. Start the nodes that are down instead, if you can.",
            example: "layout give-up --yes"
        )

        @Flag(help: "Confirm the loss.") var yes = false

        @Option(help: "Show the progress for at most this time, for example 1h; the change goes on afterwards.")
        var wait =
            WaitTime(.seconds(120))

        @OptionGroup var port: AdminOption

        func run() async throws {
            let before = try await self.port.layout()
            try await self.port.send(
                EmptyBody(),
                to: Endpoints.giveUpContent,
                query: self.port.query(confirming: self.yes)
            )
            try await self.port.printLayout(from: before.epoch + 1, waiting: self.wait)
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove",
            abstract: "Remove a member; other nodes take over its partitions.",
            example: "layout remove n2 --yes"
        )

        @Argument(help: "The member: its name or a prefix of its id.") var node: String
        @Flag(help: "Confirm the removal.") var yes = false
        @OptionGroup var change: LayoutChangeOptions

        func run() async throws {
            guard self.yes || self.change.plan else {
                // The question is the same without a cluster that responds.
                let loss = try? await self.change.port.send(.init(remove: self.node), to: Endpoints.planLayout).response
                    .loss
                throw Failure(
                    "this removes \(self.node) from the cluster" + (loss.map { "; \($0)" } ?? "")
                        + " (add --yes to confirm)",
                    .usage
                )
            }
            try await self.change.run(.init(remove: self.node), isConfirmed: self.yes)
        }
    }
}

extension AdminOptions {
    fileprivate func layout() async throws -> LayoutReport {
        try await self.call(Endpoints.layout)
    }

    /// Waits until the layout has an epoch, and prints it.
    fileprivate func printLayout(from epoch: UInt64, waiting time: WaitTime) async throws {
        let isDone = try await self.wait(for: \.isMigration, atMost: time.duration) { $0.epoch >= epoch }
        let report = try await self.layout()
        try self.print(report, LayoutText.lines(report))
        guard isDone else {
            throw Failure("the layout change is still in progress (monitor it with: triolet status --watch)", .degraded)
        }
    }
}

/// Options of all commands that change the layout.
struct LayoutChangeOptions: ParsableArguments {
    @Flag(help: "Change nothing; show what would move, and which failures the cluster would tolerate.") var plan = false

    @Option(help: "Show the progress for at most this time, for example 1h; the change goes on afterwards.") var wait =
        WaitTime(.seconds(120))

    @OptionGroup var port: AdminOption

    /// Changes the layout, waits until it is stable again, and prints it.
    func run(_ change: LayoutChangeRequest, isConfirmed: Bool = false) async throws {
        let plan: PlanReport = try await self.port.send(change, to: Endpoints.planLayout).response
        if let loss = plan.loss, self.plan || isConfirmed {
            Terminal.printError("warning: \(loss)")
        }
        guard !self.plan else { return try self.port.print(plan, LayoutText.lines(plan)) }
        if let note = LayoutText.note(plan) { Terminal.printError(note) }
        let before = try await self.port.layout()
        let (report, isDone) = try await self.port.send(
            change,
            to: Endpoints.changeLayout,
            query: self.port.query(confirming: isConfirmed)
        )
        // A change takes two epochs: joint, stable.
        guard isDone else { return try await self.port.printLayout(from: before.epoch + 2, waiting: self.wait) }
        try self.port.print(report, LayoutText.lines(report))
    }
}

/// Text output of the layout.
enum LayoutText {
    static func lines(_ report: LayoutReport) -> [String] {
        // Nodes without a name are forgotten.
        ["epoch \(report.epoch), \(report.state.rawValue)"]
            + TextTable.lines(self.table(report.nodes.filter { !$0.name.isEmpty }))
    }

    static func lines(_ plan: PlanReport) -> [String] {
        let rows = plan.nodes.map { [$0.name, $0.zone, "\($0.before)", "\($0.after)"] }
        return TextTable.lines([["name", "zone", "partitions now", "afterwards"]] + rows) + [
            "moves:       \(plan.replicas) replicas of partitions, about "
                + "\(ByteSize.text(bytes: plan.bytes)) of chunks", "before:      \(StatusText.sentence(plan.before))",
            "afterwards:  \(StatusText.sentence(plan.after))",
            "             (both with all nodes up)",
        ] + (self.note(plan).map { [$0] } ?? [])
    }

    /// What an operator may not expect of a change.
    static func note(_ plan: PlanReport) -> String? {
        let before = plan.before
        let after = plan.after
        if after.nodes < before.nodes || after.zones.contains(where: { !$1 && before.zones[$0] == true }) {
            return "This makes the cluster less safe: it then \(StatusText.sentence(after))."
        }
        let grows = plan.nodes.count { $0.after > 0 } > plan.nodes.count { $0.before > 0 }
        guard grows, after.nodes == before.nodes, !after.zones.contains(where: { $1 && before.zones[$0] == false })
        else { return nil }
        return "This change adds no fault tolerance: the cluster still \(StatusText.sentence(after))."
    }

    static func table(_ nodes: [LayoutReport.Node]) -> [[String]] {
        [["name", "id", "state", "up", "partitions", "capacity", "zone", "address"]]
            + nodes.map { node in
                [
                    node.name, String(node.id.prefix(8)), node.state.rawValue, node.up ? "yes" : "no",
                    "\(node.partitions)", node.capacityBytes > 0 ? ByteSize.text(bytes: node.capacityBytes) : "-",
                    node.zone, node.address,
                ]
            }
    }
}
