import Digests
import StatementGate
import SystemIO

/// Caches the classification of prepared statements, whose texts repeat. The gate still decides on every execution
/// whether one is allowed.
struct ClassificationCache {
    private static let slotCount: Int = 1024
    private static let textBytesMax: Int = 4096

    /// A text's hash chooses its slot, where it replaces any other text.
    private var slots: [(sql: [UInt8], mode: LexicalMode, kind: Classification)?] = Array(
        repeating: nil,
        count: ClassificationCache.slotCount
    )

    mutating func classification(_ sql: [UInt8], mode: LexicalMode, prepared: PreparedStatements) -> Result<
        Classification, ClassificationError
    > {
        let isKept: Bool = sql.count <= Self.textBytesMax && prepared.isEmpty
        let slot: Int = isKept ? Int(sql.withUnsafeBytes { Digests.xxh3($0, seed: 0) } % UInt64(Self.slotCount)) : 0
        if isKept, let found = slots[slot], found.mode == mode, found.sql.hasSameBytes(as: sql) {
            return .success(found.kind)
        }
        let result: Result<Classification, ClassificationError> = sql.withUnsafeBytes {
            classify($0, mode: mode, prepared: prepared, isSingle: true)
        }
        // Account statements are not cached, because they may contain a password.
        if isKept, case .success(let kind) = result, !kind.classes.contains(.accounts) {
            slots[slot] = (sql, mode, kind)
        }
        return result
    }
}
