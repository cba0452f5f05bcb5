import MySQLProtocol
import StatementGate

/// Filters session state changes by the client's `session_track_*` settings, as a server would.
struct SessionTracking {
    private static let usual: Set<String> = ["autocommit", "character_set_client", "character_set_connection", "character_set_results", "time_zone"]

    private var variables = TrackingSettings.Variables.usual
    private var schema = true
    private var stateChange = false

    /// Records the tracking settings that the statement sets, and returns the SQL that the node runs in its place.
    mutating func taken(from sql: [UInt8], _ mode: LexicalMode) -> [UInt8] {
        guard let settings = TrackingSettings(sql, mode: mode) else { return sql }
        variables = settings.variables ?? variables
        schema = settings.schema ?? schema
        stateChange = settings.stateChange ?? stateChange
        return settings.sql
    }

    /// Filters the server's session state changes down to those that the client tracks. Input and output have the OK packet's format.
    func wanted(of told: [UInt8]) -> [UInt8] {
        var wanted: [UInt8] = []
        told.withUnsafeBytes { bytes in
            var reader = PayloadReader(bytes)
            while !reader.rest.isEmpty, let kind = try? reader.integer(UInt8.self), let entry = try? reader.lengthEncodedString() {
                let part = kind == SessionChange.Kind.systemVariables ? settings(entry) : tells(kind) ? [UInt8](entry) : []
                guard !part.isEmpty else { continue }
                wanted.append(kind)
                wanted.append(lengthEncoded: part)
            }
        }
        return wanted
    }

    private func tells(_ kind: UInt8) -> Bool {
        switch kind {
        case SessionChange.Kind.schema: schema
        case SessionChange.Kind.stateChange: stateChange
        default: true
        }
    }

    private func settings(_ entry: UnsafeRawBufferPointer) -> [UInt8] {
        var (reader, wanted) = (PayloadReader(entry), [UInt8]())
        while !reader.rest.isEmpty, let name = try? reader.lengthEncodedString(), let value = try? reader.lengthEncodedString() {
            guard tells(String(decoding: name, as: UTF8.self)) else { continue }
            wanted.append(lengthEncoded: [UInt8](name))
            wanted.append(lengthEncoded: [UInt8](value))
        }
        return wanted
    }

    private func tells(_ name: String) -> Bool {
        switch variables {
        case .all: true
        case .usual: Self.usual.contains(name)
        case .named(let names): names.contains(name)
        }
    }
}
