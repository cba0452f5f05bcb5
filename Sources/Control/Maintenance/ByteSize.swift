/// Sizes as people write and read them.
package enum ByteSize {
    package static let mebibyte: Int = 1 << 20
    package static let gibibyte: Int = 1 << 30

    /// For example, `1.5 GiB`.
    package static func text(_ bytes: Int) -> String {
        let (unit, shift) = [("TiB", 40), ("GiB", 30), ("MiB", 20)].first { bytes >> $0.1 > 0 } ?? ("KiB", 10)
        let tenths = ((bytes >> (shift - 10)) * 10) >> 10
        return "\(tenths / 10)\(tenths < 1000 && tenths % 10 > 0 ? ".\(tenths % 10)" : "") \(unit)"
    }

    /// Parses a number with the suffix M, G or T, such as `512M`, `8G` or `8GiB`.
    package static func parse(_ text: String) -> Int? {
        let digits = text.prefix { $0.isASCII && $0.isNumber }
        let unit = text[digits.endIndex...].uppercased()
        guard let number = Int(digits), number < 1 << 22,
            let shift = ["M": 20, "G": 30, "T": 40][String(unit.prefix(1))],
            ["", "B", "I", "IB"].contains(unit.dropFirst())
        else { return nil }
        return number << shift
    }

    /// The form that MariaDB's options take.
    package static func option(_ bytes: Int) -> String {
        bytes % gibibyte == 0 ? "\(bytes / gibibyte)G" : "\(bytes / mebibyte)M"
    }
}
