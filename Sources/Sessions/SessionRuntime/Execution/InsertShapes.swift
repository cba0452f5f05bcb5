import Digests
import SessionMachine
import StatementGate

/// Remembers the shapes of INSERT whose last run has reported an ID. Only those get an `InsertIDProbe`, because its
/// query overwrites the `ROW_COUNT()` that a view or a trigger may read.
struct InsertShapes {
    private static let slotCount: Int = 1024

    /// A shape's hash chooses its slot, where it replaces any other.
    private var slots: [UInt64] = Array(repeating: 0, count: InsertShapes.slotCount)

    private static func slot(of statement: Statement, in database: [UInt8]?) -> (index: Int, hash: UInt64) {
        let hash: UInt64 = (database ?? []).withUnsafeBytes {
            Digests.xxh3($0, seed: statement.classification.shapeHash)
        }
        return (Int(hash % UInt64(slotCount)), hash)
    }

    func reportsID(_ statement: Statement, in database: [UInt8]?) -> Bool {
        let (index, hash) = Self.slot(of: statement, in: database)
        return slots[index] == hash
    }

    mutating func record(_ statement: Statement, in database: [UInt8]?, reportedID: Bool) {
        let (index, hash) = Self.slot(of: statement, in: database)
        if reportedID { slots[index] = hash } else if slots[index] == hash { slots[index] = 0 }
    }
}
