import ClusterModel

/// Writes the fields of a frame: little-endian integers, and byte strings with a 32-bit length prefix.
struct ByteWriter {
    var bytes: [UInt8] = []

    mutating func writeInteger<T: FixedWidthInteger>(_ value: T) {
        withUnsafeBytes(of: value.littleEndian) { bytes.append(contentsOf: $0) }
    }

    mutating func writeString(_ value: [UInt8]) {
        writeInteger(UInt32(value.count))
        bytes.append(contentsOf: value)
    }

    mutating func writeString(_ value: String) { writeString(Array(value.utf8)) }

    mutating func writePosition(_ value: Position) { writeString(value.gtid?.description ?? "") }

    mutating func writeRows(_ rows: [[String?]]) {
        writeInteger(UInt32(rows.count))
        for row in rows { writeFields(row) }
    }

    mutating func writeFields(_ values: [String?]) {
        writeInteger(UInt32(values.count))
        for value in values {
            writeInteger(UInt8(value == nil ? 0 : 1))
            if let value { writeString(value) }
        }
    }
}

/// Reads the fields of a frame. Each method returns nil if the input is truncated or invalid.
struct ByteReader {
    private var unreadBytes: UnsafeRawBufferPointer

    init(_ bytes: UnsafeRawBufferPointer) { unreadBytes = bytes }

    var isAtEnd: Bool { unreadBytes.isEmpty }

    mutating func readInteger<T: FixedWidthInteger>(_ type: T.Type = T.self) -> T? {
        guard unreadBytes.count >= MemoryLayout<T>.size else { return nil }
        let value = T(littleEndian: unreadBytes.loadUnaligned(as: T.self))
        unreadBytes = UnsafeRawBufferPointer(rebasing: unreadBytes[MemoryLayout<T>.size...])
        return value
    }

    mutating func readBytes(max: Int) -> [UInt8]? {
        guard let count = readInteger(UInt32.self), count <= max, Int(count) <= unreadBytes.count else { return nil }
        let value = Array(unreadBytes[..<Int(count)])
        unreadBytes = UnsafeRawBufferPointer(rebasing: unreadBytes[Int(count)...])
        return value
    }

    mutating func readString(max: Int = 1024) -> String? {
        guard let value = readBytes(max: max) else { return nil }
        return String(validating: value, as: UTF8.self)
    }

    mutating func readPosition() -> Position? {
        guard let text = readString(max: 64) else { return nil }
        if text.isEmpty { return .start }
        return GTID(text).map { Position($0) }
    }

    mutating func readFields() -> [String?]? {
        guard let count = readInteger(UInt32.self), count <= 4096 else { return nil }
        var fields: [String?] = []
        for _ in 0..<count {
            switch readInteger(UInt8.self) {
            case 0: fields.append(nil)
            case 1:
                guard let text = readString(max: Frame.bytesMax) else { return nil }
                fields.append(text)
            default: return nil
            }
        }
        return fields
    }

    mutating func readRows() -> [[String?]]? {
        guard let count = readInteger(UInt32.self), count <= 4096 else { return nil }
        var rows: [[String?]] = []
        for _ in 0..<count {
            guard let row = readFields() else { return nil }
            rows.append(row)
        }
        return rows
    }
}
