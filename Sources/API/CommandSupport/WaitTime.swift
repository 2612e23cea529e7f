import ArgumentParser

/// How long a command waits for work that continues without it; a number without a unit is in seconds.
package struct WaitTime: ExpressibleByArgument, Sendable {
    package let duration: Duration

    package init(_ duration: Duration) { self.duration = duration }

    init?(argument: String) {
        guard let duration = DurationText.duration(argument) ?? DurationText.duration(argument + "s"),
            duration <= .seconds(365 * 86_400)
        else { return nil }
        self.duration = duration
    }

    var defaultValueDescription: String { DurationText.setting(self.duration) }
}
