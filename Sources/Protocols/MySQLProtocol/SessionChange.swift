package import ClusterModel

/// The session state changes that the server reports if the session enabled tracking (`session_track_…`).
///
/// Source: https://mariadb.com/kb/en/ok_packet/#session-state-info
package struct SessionChange: Sendable, Equatable {
    /// The transaction that the statement committed.
    package var gtid: GTID?
    package var sqlMode: String?
    /// The other tracked variables that changed, with their new values.
    package var variables: [String: String] = [:]
    /// The new current database; empty if none is selected.
    package var schema: [UInt8]?
    /// Whether any session state changed, such as a variable, a temporary table or a prepared statement.
    package var hasStateChange = false

    package var rawStateInfo: [UInt8] = []

    package enum Kind {
        package static let systemVariables: UInt8 = 0
        package static let schema: UInt8 = 1
        package static let stateChange: UInt8 = 2
    }

    package init() {}

    init(payload: UnsafeRawBufferPointer) throws(TruncatedPayloadError) {
        rawStateInfo = [UInt8](payload)
        var reader = PayloadReader(payload)
        while !reader.unreadBytes.isEmpty {
            let kind = try reader.integer(UInt8.self)
            var entry = PayloadReader(try reader.lengthEncodedString())
            switch kind {
            case Kind.systemVariables:
                while !entry.unreadBytes.isEmpty { recordVariable(try entry.lengthEncodedString(), try entry.lengthEncodedString()) }
            case Kind.schema: schema = [UInt8](try entry.lengthEncodedString())
            case Kind.stateChange: hasStateChange = true
            default: break
            }
        }
    }

    private mutating func recordVariable(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
        if name.elementsEqual("last_gtid".utf8) {
            gtid = GTID(ascii: value)
        } else if name.elementsEqual("sql_mode".utf8) {
            sqlMode = String(decoding: value, as: UTF8.self)
        } else {
            variables[String(decoding: name, as: UTF8.self)] = String(decoding: value, as: UTF8.self)
        }
    }
}
