extension UInt64 {
    /// The time from an earlier reading of a clock to this one, in the clock's unit.
    ///
    /// 0 if that one is later: another thread may have read the clock since.
    package func elapsed(since earlier: UInt64) -> UInt64 {
        self > earlier ? self - earlier : 0
    }

    /// The time between two readings of wall clocks, whichever is later.
    ///
    /// A stored time in the future then ages like one in the past, so that one wrong clock cannot stop any work.
    package func absoluteDifference(to other: UInt64) -> UInt64 { Swift.max(self, other) - Swift.min(self, other) }
}
