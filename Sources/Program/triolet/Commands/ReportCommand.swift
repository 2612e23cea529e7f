import Administration
import ArgumentParser
import CommandSupport

/// A command that requests one report from the admin port, and prints it.
struct ReportCommand<Report: CommandReport>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: Report.command.name,
            abstract: Report.command.abstract,
            example: Report.command.name
        )
    }

    @OptionGroup var port: AdminOption

    func run() async throws {
        let report = try await self.port.call(Report.endpoint)
        try self.port.print(report, TextTable.lines(report.table))
        try ExitCode.degraded(if: report.hasFailed)
    }
}

extension CommandReport {
    static var commandType: any ParsableCommand.Type { ReportCommand<Self>.self }
}
