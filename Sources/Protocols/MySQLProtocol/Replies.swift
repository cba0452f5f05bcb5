/// The response to a successful statement that returns no rows.
///
/// Source: https://mariadb.com/kb/en/ok_packet/
package struct OKPacket: Sendable, Equatable {
    package var affectedRows: UInt64
    package var lastInsertID: UInt64
    package var status: UInt16
    package var warnings: UInt16

    /// The status flag of a session in autocommit mode.
    package static let autocommitFlag: UInt16 = 0x0002

    package init(
        affectedRows: UInt64 = 0,
        lastInsertID: UInt64 = 0,
        status: UInt16 = autocommitFlag,
        warnings: UInt16 = 0
    ) {
        self.affectedRows = affectedRows
        self.lastInsertID = lastInsertID
        self.status = status
        self.warnings = warnings
    }

    /// Returns nil if `payload` is a different kind of packet. Ignores the info text and session state after the fixed
    /// fields.
    package init?(payload: UnsafeRawBufferPointer) {
        var reader = PayloadReader(payload)
        guard (try? reader.integer(UInt8.self)) == 0, let rows = try? reader.lengthEncodedInteger(),
            let id = try? reader.lengthEncodedInteger(), let status = try? reader.integer(UInt16.self),
            let warnings = try? reader.integer(UInt16.self)
        else { return nil }
        self.init(affectedRows: rows, lastInsertID: id, status: status, warnings: warnings)
    }

    package var payload: [UInt8] {
        var bytes: [UInt8] = [0x00]
        bytes.append(lengthEncoded: affectedRows)
        bytes.append(lengthEncoded: lastInsertID)
        bytes.append(littleEndian: status)
        bytes.append(littleEndian: warnings)
        return bytes
    }
}

/// An error response, with an error code, a SQLSTATE and a message.
///
/// Source: https://mariadb.com/kb/en/err_packet/
package struct ERRPacket: Sendable, Equatable, CustomStringConvertible {
    package var code: UInt16
    /// The five-character SQLSTATE; HY000 if the sender gave none.
    package var sqlState: String
    /// The message, encoded in the client's result character set.
    package var messageBytes: [UInt8]
    package var message: String { String(decoding: messageBytes, as: UTF8.self) }

    /// The longest message that is sent or read, in bytes.
    package static let messageBytesMax = 512

    package init(code: UInt16, state: String, message: String) {
        self.code = code
        self.sqlState = state
        messageBytes = Array(message.utf8)
    }

    package init(code: UInt16, state: String, bytes: [UInt8]) {
        self.code = code
        self.sqlState = state
        self.messageBytes = bytes
    }

    /// Returns nil if `payload` is a different kind of packet.
    package init?(payload: UnsafeRawBufferPointer) {
        var reader = PayloadReader(payload)
        guard (try? reader.integer(UInt8.self)) == 0xff, let code = try? reader.integer(UInt16.self) else { return nil }
        var state = "HY000"
        if reader.unreadBytes.first == UInt8(ascii: "#"), let marked = try? reader.bytes(6) {
            state = String(decoding: marked[1...], as: UTF8.self)
        }
        self.init(code: code, state: state, bytes: [UInt8](reader.unreadBytes.prefix(Self.messageBytesMax)))
    }

    package var payload: [UInt8] {
        var payload: [UInt8] = [0xff]
        payload.append(littleEndian: code)
        payload.append(UInt8(ascii: "#"))
        payload.append(contentsOf: sqlState.utf8)
        payload.append(contentsOf: messageBytes.prefix(Self.messageBytesMax))
        return payload
    }

    package var description: String { "error \(code) (\(sqlState)): \(message)" }
}

/// The end of a list of columns or rows, or of a non-blocking dump.
///
/// Source: https://mariadb.com/kb/en/eof_packet/
package enum EOFPacket {
    package static let payload: [UInt8] = [0xfe, 0x00, 0x00, 0x02, 0x00]

    /// Whether `payload` is an EOF packet. A longer payload with the same first byte is not.
    package static func matches(_ payload: UnsafeRawBufferPointer) -> Bool {
        payload.first == 0xfe && payload.count < 9
    }
}
