/// The encoding of a repository's records: lines of `name=value`.
package enum Fields {
    /// A line break in a value becomes a space.
    package static func encode(_ fields: [String: String]) -> [UInt8] {
        fields.sorted(by: <).flatMap { name, value in
            "\(name)=\(value)".utf8.map { $0 == 0x0A || $0 == 0x0D ? 0x20 : $0 } + [0x0A]
        }
    }

    package static func decode(_ bytes: [UInt8]) -> [String: String] {
        let pairs: [[String]] = bytes.split(separator: 0x0A).map { line in
            line.split(separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false).map {
                String(decoding: $0, as: UTF8.self)
            }
        }
        return Dictionary(pairs.filter { $0.count == 2 }.map { ($0[0], $0[1]) }) { first, _ in first }
    }

    /// Returns the fields whose names have a prefix, without it.
    package static func group(_ prefix: String, in fields: [String: String]) -> [String: String] {
        Dictionary(
            fields.filter { $0.key.hasPrefix(prefix) }.map { (String($0.key.dropFirst(prefix.count)), $0.value) }
        ) { first, _ in first }
    }

    package static func prefixed(_ prefix: String, _ fields: [String: String]) -> [String: String] {
        Dictionary(uniqueKeysWithValues: fields.map { (prefix + $0.key, $0.value) })
    }
}

/// Pads a number, so that names sort in its order.
func padded(_ number: some BinaryInteger, _ width: Int) -> String {
    String(repeating: "0", count: max(0, width - "\(number)".count)) + "\(number)"
}

/// Makes a name unique, so that two masters never write the same object.
func makeUploadID() -> String { String(UInt32.random(in: 1 << 28 ... .max), radix: 16) }
