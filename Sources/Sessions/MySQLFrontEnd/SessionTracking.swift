import ClusterModel
import MySQLProtocol
import StatementGate

/// Filters session state changes by the client's `session_track_*` settings, as a server would.
struct SessionTracking {
    private static let defaultVariables: Set<String> = [
        "autocommit", "character_set_client", "character_set_connection", "character_set_results", "time_zone",
    ]

    private var trackedVariables = TrackingSettings.Variables.serverDefault
    private var tracksSchema = true
    private var tracksStateChange = false

    /// Records the tracking settings that the statement sets, and returns the SQL that the node runs in its place.
    mutating func extractSettings(from sql: [UInt8], _ mode: LexicalMode) -> [UInt8] {
        guard let settings = TrackingSettings(sql, mode: mode) else { return sql }
        trackedVariables = settings.variables ?? trackedVariables
        tracksSchema = settings.tracksSchema ?? tracksSchema
        tracksStateChange = settings.tracksStateChange ?? tracksStateChange
        return settings.rewrittenSQL
    }

    /// Filters the server's session state changes down to those that the client tracks. Input and output have the OK
    /// packet's format.
    func trackedChanges(of told: [UInt8], status: ServerStatus) -> [UInt8] {
        var wanted: [UInt8] = []
        told.withUnsafeBytes { bytes in
            var reader = PayloadReader(bytes)
            while !reader.unreadBytes.isEmpty, let kind = try? reader.integer(UInt8.self),
                let entry = try? reader.lengthEncodedString()
            {
                let part =
                    kind == SessionChange.Kind.systemVariables
                    ? trackedVariableChanges(entry, status) : isTracked(kind) ? [UInt8](entry) : []
                guard !part.isEmpty else { continue }
                wanted.append(kind)
                wanted.append(lengthEncoded: part)
            }
        }
        return wanted
    }

    private func isTracked(_ kind: UInt8) -> Bool {
        switch kind {
        case SessionChange.Kind.schema: tracksSchema
        case SessionChange.Kind.stateChange: tracksStateChange
        default: true
        }
    }

    private func trackedVariableChanges(_ entry: UnsafeRawBufferPointer, _ status: ServerStatus) -> [UInt8] {
        var reader = PayloadReader(entry)
        var wanted = [UInt8]()
        while !reader.unreadBytes.isEmpty, let name = try? reader.lengthEncodedString(),
            let value = try? reader.lengthEncodedString()
        {
            // MariaDB 11.8 reports a change of `autocommit` to the node under this name. See
            // `TrackingSettings.trackedVariables`.
            if name.elementsEqual("unique_checks".utf8), isTracked("autocommit"), !isTracked("unique_checks") {
                for text in ["autocommit", status.contains(.autocommit) ? "ON" : "OFF"] {
                    wanted.append(lengthEncoded: Array(text.utf8))
                }
            }
            guard isTracked(String(decoding: name, as: UTF8.self)) else { continue }
            wanted.append(lengthEncoded: [UInt8](name))
            wanted.append(lengthEncoded: [UInt8](value))
        }
        return wanted
    }

    private func isTracked(_ name: String) -> Bool {
        switch trackedVariables {
        case .all: true
        case .serverDefault: Self.defaultVariables.contains(name)
        case .named(let names): names.contains(name)
        }
    }
}
