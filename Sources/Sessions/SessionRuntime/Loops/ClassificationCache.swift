import Digests
import StatementGate

/// Caches the classification of prepared statements, whose texts repeat. The gate still decides on every execution whether one is allowed.
struct ClassificationCache {
    private static let slotCount: Int = 2048
    private static let textBytesMax: Int = 4096

    private final class Entry {
        let sql: [UInt8]
        let mode: LexicalMode
        let result: Result<Classification, ClassificationError>

        init(_ sql: [UInt8], _ mode: LexicalMode, _ result: Result<Classification, ClassificationError>) {
            self.sql = sql
            self.mode = mode
            self.result = result
        }
    }

    /// A text's hash chooses its slot, where it replaces any other text.
    private var slots: [Entry?] = Array(repeating: nil, count: ClassificationCache.slotCount)

    mutating func classification(_ sql: [UInt8], mode: LexicalMode, prepared: PreparedStatements) -> Result<Classification, ClassificationError> {
        guard sql.count <= Self.textBytesMax, prepared.isEmpty else { return sql.withUnsafeBytes { classify($0, mode: mode, prepared: prepared) } }
        let slot: Int = Int(sql.withUnsafeBytes { Digests.xxh3($0, seed: 0) } % UInt64(Self.slotCount))
        if let found = slots[slot], found.mode == mode, found.sql == sql { return found.result }
        let result: Result<Classification, ClassificationError> = sql.withUnsafeBytes { classify($0, mode: mode, prepared: prepared) }
        // Account statements are not cached, because they may contain a password.
        if case .success(let kind) = result, !kind.classes.contains(.accounts) { slots[slot] = Entry(sql, mode, result) }
        return result
    }
}
