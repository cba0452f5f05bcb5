import ByteCoding

/// A value rendered for one line of a terminal, with its display width.
struct DisplayText: Equatable {
    private(set) var bytes: [UInt8] = []
    private(set) var width = 0
    /// Whether the value was truncated. If so, it ends with an ellipsis.
    private(set) var isTruncated = false

    /// Escapes control characters and replaces invalid UTF-8 with U+FFFD.
    init(_ value: some Collection<UInt8>, widthMax: Int = .max) {
        if value.count <= widthMax, value.allSatisfy({ (0x20..<0x7F).contains($0) }) {
            bytes = Array(value)
            width = bytes.count
            return
        }
        var iterator = value.makeIterator()
        var decoder = UTF8()
        while !isTruncated {
            switch decoder.decode(&iterator) {
            case .scalarValue(let scalar): append(scalar, widthMax)
            case .error: append("\u{FFFD}", widthMax)
            case .emptyInput: return
            }
        }
    }

    private mutating func append(_ scalar: Unicode.Scalar, _ widthMax: Int) {
        let escape = Self.escape(of: scalar)
        let columns = escape?.utf8.count ?? Self.width(of: scalar)
        guard width + columns <= widthMax else {
            truncateWithEllipsis(widthMax)
            return
        }
        bytes.append(contentsOf: escape.map { Array($0.utf8) } ?? Array(String(scalar).utf8))
        width += columns
    }

    private mutating func truncateWithEllipsis(_ widthMax: Int) {
        isTruncated = true
        // Remove characters until the ellipsis fits.
        while width >= widthMax, let last = String(decoding: bytes, as: UTF8.self).unicodeScalars.last {
            bytes.removeLast(String(last).utf8.count)
            width -= Self.width(of: last)
        }
        bytes.append(contentsOf: "…".utf8)
        width += 1
    }

    /// Returns the escape for a character that would move the cursor or change the text direction, or nil for any
    /// other.
    private static func escape(of scalar: Unicode.Scalar) -> String? {
        switch scalar.value {
        case 0: "\\0"
        case 0x09: "\\t"
        case 0x0A: "\\n"
        case 0x0D: "\\r"
        case 0x01..<0x20, 0x7F..<0xA0: "\\x" + Hex.encode([UInt8(scalar.value)])
        case 0x2028...0x202E, 0x2066...0x2069: "\\u" + String(scalar.value, radix: 16)
        default: nil
        }
    }

    /// Returns a character's width in terminal columns. The double-width ranges approximate Unicode's
    /// EastAsianWidth.txt.
    static func width(of scalar: Unicode.Scalar) -> Int {
        switch scalar.value {
        case 0..<0x300: return 1
        case 0x1100...0x115F, 0x2E80...0x303E, 0x3041...0x4DBF, 0x4E00...0xA4CF, 0xA960...0xA97C, 0xAC00...0xD7A3,
            0xF900...0xFAFF, 0xFE30...0xFE6F, 0xFF00...0xFF60, 0xFFE0...0xFFE6, 0x1F300...0x1F64F, 0x1F680...0x1F6FF,
            0x1F900...0x1F9FF, 0x20000...0x3FFFD:
            return 2
        default: break
        }
        switch scalar.properties.generalCategory {
        case .nonspacingMark, .enclosingMark, .format: return 0
        default: return 1
        }
    }
}
