/// A decimal number with its unit, such as "1.5 TB": a size, or a term of a duration.
struct Quantity {
    /// The number without its point: 15.
    private let digits: UInt64
    /// The digits after the point: 1.
    let decimals: Int
    /// Empty if there is none.
    let unit: Substring

    /// Removes a quantity and the blanks around it from the start of a text; nil if it begins otherwise.
    init?(taking rest: inout Substring) {
        func take(while isPart: (Character) -> Bool) -> Substring {
            let part = rest.prefix { $0.isASCII && isPart($0) }
            rest = rest[part.endIndex...].drop { $0 == " " }
            return part
        }
        rest = rest.drop { $0 == " " }
        let parts = take { $0.isNumber || $0 == "." }.split(separator: ".", omittingEmptySubsequences: false)
        self.decimals = parts.count == 2 ? parts[1].count : 0
        guard parts.count <= 2, self.decimals <= 18, let digits = UInt64(parts.joined()) else { return nil }
        self.digits = digits
        self.unit = take(while: \.isLetter)
    }

    /// The number times the factor of its unit, rounded down.
    func value(times factor: UInt64) -> UInt128 {
        (0..<self.decimals).reduce(UInt128(self.digits) * UInt128(factor)) { value, _ in value / 10 }
    }
}
