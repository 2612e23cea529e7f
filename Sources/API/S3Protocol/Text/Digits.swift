extension StringProtocol {
    /// Whether the text has only the digits 0 to 9, without a sign; true if it is empty.
    package var hasOnlyDigits: Bool { self.utf8.allSatisfy { (0x30...0x39).contains($0) } }
}
