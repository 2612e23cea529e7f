import TestSupport
import Testing

@testable import CommandSupport
@testable import NodeSettings
@testable import triolet

struct ByteSizeTests {
    @Test("A bandwidth may end with /s, and is never in bits")
    func bandwidths() throws {
        #expect(try ["50MB", "50MB/s", "50 mb/s"].map(ByteSize.bandwidth) == [50_000_000, 50_000_000, 50_000_000])
        for text in ["100Mb", "1Gb/s", "100Mbit", "100Mbps"] {
            #expect(throws: Failure.self) { try ByteSize.bandwidth(text) }
        }
    }

    @Test(
        "Sizes are read as people and other programs spell them",
        arguments: [
            ("0", 0), ("1024", 1_024), ("64MiB", 64 << 20), ("500 GiB", 500 << 30), ("2GB", 2_000_000_000), ("7B", 7),
            ("1.5TB", 1_500_000_000_000), ("100Gi", 100 << 30), ("500gb", 500_000_000_000), ("4K", 4_000),
            ("4KB", 4_000), (".5kib", 512), ("0.1KiB", 102), (" 12 bytes ", 12), ("2PB", 2_000_000_000_000_000),
            ("18446744073709551615", .max), (ByteSize.text(bytes: 3 << 29), 3 << 29),
        ] as [(String, UInt64)]
    )
    func sizes(text: String, bytes: UInt64) { #expect(ByteSize.bytes(text) == bytes) }

    @Test(
        "Invalid and ambiguous sizes are refused",
        arguments: [
            "", "MiB", "-1", "1.5", "1.000", "1,5GB", "1.2.3GB", ".GB", "10XB", "99999999TiB", "0x10", "1 2", "1GB 2MB",
            "1e9", "100Mbit", "\u{663}GB", "18446744073709551616",
        ]
    )
    func noSizes(text: String) { #expect(ByteSize.bytes(text) == nil) }

    @Test(
        "Durations are read as Go and systemd spell them",
        arguments: [
            ("250ms", 250), ("2m", 120_000), ("30d", 2_592_000_000), ("1h30m", 5_400_000), ("1.5h", 5_400_000),
            ("1h 30min", 5_400_000), ("1h0m0s", 3_600_000), ("2 Days", 172_800_000), ("1w", 604_800_000), ("0s", 0),
        ] as [(String, Int64)]
    )
    func durations(text: String, milliseconds: Int64) {
        #expect(DurationText.duration(text) == .milliseconds(milliseconds))
    }

    @Test(
        "Invalid and ambiguous durations are refused",
        arguments: ["", "5", "-5s", "h", "1h30", "1M", "1y", "1,5h", "1h,30m", "18446744073709551615w"]
    )
    func noDurations(text: String) { #expect(DurationText.duration(text) == nil) }

    @Test("Settings are written in the largest unit that gives an integer, and read again", arguments: UInt64(0)..<64)
    func settings(seed: UInt64) {
        #expect(
            [.seconds(120), .milliseconds(1_500), .seconds(86_400)].map(DurationText.setting) == ["2m", "1500ms", "1d"]
        )
        #expect([0, 1_000, 64 << 20, 1 << 60].map(ByteSize.setting) == ["0", "1000", "64MiB", "1024PiB"])
        var random = SplitMix64(seed: seed)
        let number = UInt64.random(in: 0..<5_000, using: &random) << (seed % 50)
        #expect(ByteSize.bytes(ByteSize.setting(bytes: number)) == number)
        #expect(DurationText.duration(DurationText.setting(.milliseconds(number >> 12))) == .milliseconds(number >> 12))
    }

    @Test("In output, sizes have one decimal and durations three significant digits")
    func output() {
        #expect(ByteSize.text(bytes: 12) == "12 bytes")
        #expect(ByteSize.text(bytes: 64 << 20) == "64.0 MiB")
        #expect(ByteSize.text(bytes: (1 << 30) + (1 << 29)) == "1.5 GiB")
        #expect(DurationText.text(.microseconds(6_123)) == "0.00612 s")
        #expect(DurationText.text(.milliseconds(412)) == "0.412 s")
        #expect(DurationText.text(.milliseconds(12_345)) == "12.3 s")
        #expect(DurationText.text(.zero) == "0.0 s")
    }

    @Test("Addresses need a host and a port; IPv6 needs brackets")
    func addresses() {
        #expect(SocketName("10.0.0.1:7330") == SocketName(host: "10.0.0.1", port: 7_330))
        #expect(SocketName("[::1]:80") == SocketName(host: "::1", port: 80))
        #expect(SocketName("[::1]:80")?.description == "[::1]:80")
        for wrong in ["", ":80", "a", "a:", "a:b", "a:65536", "::1:80", "a b:1", "a:-1"] {
            #expect(SocketName(wrong) == nil, "\(wrong)")
        }
    }

    @Test("A misspelled name gives the nearest valid one, if one is similar")
    func nearestNames() {
        #expect(NearestName.distance("kitten", "sitting") == 3)
        #expect(NearestName.distance("", "abc") == 3)
        #expect(NearestName.of("peer.seds", among: ["peer.seeds", "s3.listen"]) == "peer.seeds")
        #expect(NearestName.of("zzzzz", among: ["peer.seeds", "s3.listen"]) == nil)
        #expect(NearestName.of("x", among: []) == nil)
    }
}
