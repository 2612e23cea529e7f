package import CoreMetrics
import Synchronization

/// All time series of the process, behind swift-metrics.
///
/// A series is identified by name and labels. A name keeps the type of its first series; a series of another type under
/// that name is not exported. Alternatives considered: docs/decisions/0009-metrics-exporter.md.
package final class MetricsRegistry: MetricsFactory {
    /// Prefix of every exported name.
    package static let prefix = "triolet_"
    /// Most label sets of one name.
    ///
    /// Further ones share one series with all labels "other", so that memory stays bounded.
    package static let labelSetsMax = 200

    struct Family {
        let kind: MetricKind
        var series: [MetricLabels: any MetricSeries] = [:]
    }

    private let families = Mutex<[String: Family]>([:])

    package init() {}

    package func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler {
        self.series(label, dimensions) { CounterSeries() }
    }

    package func makeFloatingPointCounter(
        label: String,
        dimensions: [(String, String)]
    ) -> any FloatingPointCounterHandler {
        self.series(label, dimensions) { FloatingPointCounterSeries() }
    }

    package func makeMeter(label: String, dimensions: [(String, String)]) -> any MeterHandler {
        self.series(label, dimensions) { GaugeSeries() }
    }

    package func makeRecorder(label: String, dimensions: [(String, String)], aggregate: Bool) -> any RecorderHandler {
        aggregate
            ? self.series(label, dimensions) { HistogramSeries(bounds: HistogramSeries.sizes) }
            : self.series(label, dimensions) { GaugeSeries() }
    }

    package func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler {
        self.series(label, dimensions) { HistogramSeries(bounds: HistogramSeries.seconds) }
    }

    // Series live as long as the process: Prometheus would take a vanished counter for a restart.
    package func destroyCounter(_ handler: any CounterHandler) {}
    package func destroyFloatingPointCounter(_ handler: any FloatingPointCounterHandler) {}
    package func destroyMeter(_ handler: any MeterHandler) {}
    package func destroyRecorder(_ handler: any RecorderHandler) {}
    package func destroyTimer(_ handler: any TimerHandler) {}

    /// Replaces all series of a gauge whose subjects come and go, such as buckets.
    ///
    /// Keeps the first ``labelSetsMax``.
    package func replaceGauge(_ label: String, by samples: [(labels: [(String, String)], value: Double)]) {
        var family = Family(kind: .gauge)
        for sample in samples.prefix(Self.labelSetsMax) {
            let series = GaugeSeries()
            series.set(sample.value)
            family.series[MetricLabels(sample.labels)] = series
        }
        self.families.withLock { $0[Self.name(label)] = samples.isEmpty ? nil : family }
    }

    /// The sum of the counters of a name, or of those whose `label` has a value with this prefix.
    package func total(_ name: String, where filter: (label: String, prefix: String)? = nil) -> Int64 {
        let all = self.families.withLock { $0[Self.name(name)]?.series } ?? [:]
        return all.reduce(0) { sum, entry in
            let isIncluded = filter.map { filter in
                entry.key.pairs.contains {
                    $0.name == filter.label && $0.value.hasPrefix(filter.prefix)
                }
            }
            return isIncluded == false ? sum : sum &+ ((entry.value as? CounterSeries)?.count ?? 0)
        }
    }

    /// The upper bounds of the buckets of a timer, in seconds; one more bucket has no bound.
    package static let timerBounds = HistogramSeries.seconds

    /// The counts in each bucket, summed over the timers of a name; not cumulative.
    package func buckets(ofTimer name: String) -> [Int64] {
        let all = self.families.withLock { $0[Self.name(name)]?.series } ?? [:]
        let none = Array(repeating: Int64(0), count: Self.timerBounds.count + 1)
        return all.values.compactMap { $0 as? HistogramSeries }.reduce(none) { sums, series in
            zip(sums, series.buckets).map { $0 &+ Int64(clamping: $1) }
        }
    }

    /// All series in the Prometheus text format, sorted by name and labels.
    package func text() -> String {
        let families = self.families.withLock { $0 }
        var text = PrometheusText()
        for (name, family) in families.sorted(by: { $0.key < $1.key }) {
            text.begin(name, family.kind)
            for (labels, series) in family.series.sorted(by: { $0.key < $1.key }) {
                series.write(name, labels, to: &text)
            }
        }
        return text.text
    }

    private func series<Series: MetricSeries>(
        _ label: String,
        _ dimensions: [(String, String)],
        make: () -> Series
    ) -> Series {
        let name = Self.name(label)
        let labels = MetricLabels(dimensions)
        return self.families.withLock { families in
            var family = families[name] ?? Family(kind: Series.kind)
            if let known = family.series[labels] as? Series { return known }
            guard family.kind == Series.kind, family.series[labels] == nil else { return make() }
            var place = labels
            if family.series.count >= Self.labelSetsMax {
                place = labels.overflow
                if let known = family.series[place] as? Series { return known }
            }
            let series = make()
            family.series[place] = series
            families[name] = family
            return series
        }
    }

    /// The exported name: prefixed, and of letters, digits and underscores only.
    static func name(_ label: String) -> String {
        let plain = String(label.map { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") ? $0 : "_" })
        return plain.hasPrefix(Self.prefix) ? plain : Self.prefix + plain
    }
}

/// The types of the text format that this store uses.
enum MetricKind: String {
    case counter
    case gauge
    case histogram
}

/// The labels of one series, sorted by name.
struct MetricLabels: Hashable, Comparable {
    struct Pair: Hashable {
        let name: String
        let value: String
    }

    let pairs: [Pair]

    init(_ dimensions: [(String, String)]) {
        self.pairs = dimensions.map { Pair(name: $0.0, value: $0.1) }.sorted { $0.name < $1.name }
    }

    /// These labels with every value replaced by "other".
    var overflow: MetricLabels { MetricLabels(self.pairs.map { ($0.name, "other") }) }

    static func < (left: MetricLabels, right: MetricLabels) -> Bool {
        left.pairs.lexicographicallyPrecedes(right.pairs) {
            ($0.name, $0.value) < ($1.name, $1.value)
        }
    }
}
