import StatementGate

/// Caches the classification of prepared statements, whose texts repeat. The gate still decides on every execution whether one is allowed.
struct ClassificationCache {
    private static let entryCountMax = 1024
    private static let textBytesMax = 4096

    private struct Key: Hashable {
        let sql: [UInt8]
        let mode: LexicalMode

        func hash(into hasher: inout Hasher) { sql.withUnsafeBytes { hasher.combine(bytes: $0) } }
    }

    private var cachedClassifications: [Key: Classification] = [:]

    mutating func classification(_ sql: [UInt8], mode: LexicalMode, prepared: PreparedStatements) -> Result<Classification, ClassificationError> {
        let isKept = sql.count <= Self.textBytesMax && prepared.isEmpty
        if isKept, let found = cachedClassifications[Key(sql: sql, mode: mode)] { return .success(found) }
        let result = sql.withUnsafeBytes { classify($0, mode: mode, prepared: prepared) }
        // Account statements are not cached, because they may contain a password.
        if isKept, case .success(let what) = result, !what.classes.contains(.accounts) {
            if cachedClassifications.count >= Self.entryCountMax { cachedClassifications = [:] }
            cachedClassifications[Key(sql: sql, mode: mode)] = what
        }
        return result
    }
}
