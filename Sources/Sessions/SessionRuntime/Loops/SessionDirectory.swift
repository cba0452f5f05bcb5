import ClusterModel
import Synchronization

/// The facts about this node's sessions that sessions on other loops need.
final class SessionDirectory: Sendable {
    private struct Numbers {
        var last: UInt32 = 0
        var inUse: Set<UInt32> = []
    }

    private let numbers = Mutex(Numbers())
    private let holders = Mutex<[UInt64: (connection: UInt, session: SessionID)]>([:])
    private let acknowledged = Mutex(Position.start)

    /// Returns a number that no connected session has. The numbers wrap around, and some sessions outlive that.
    func takeNumber(below count: UInt32 = SessionID.numberCount) -> UInt32 {
        numbers.withLock { numbers in
            repeat { numbers.last = (numbers.last + 1) % count } while !numbers.inUse.insert(numbers.last).inserted
            return numbers.last
        }
    }

    func release(number: UInt32) { numbers.withLock { _ = $0.inUse.remove(number) } }

    /// The session IDs by database connection ID, for the connections that may hold named locks.
    var lockHolders: [UInt: UInt32] {
        holders.withLock { Dictionary($0.values.map { ($0.connection, $0.session.rawValue) }) { first, _ in first } }
    }

    func setLockHolder(_ holder: (connection: UInt, session: SessionID)?, forClient client: UInt64) {
        holders.withLock { $0[client] = holder }
    }

    /// The last write that the master has acknowledged to a client of this slave.
    var acknowledgedPosition: Position { acknowledged.withLock { $0 } }

    func recordAcknowledged(_ position: Position) { acknowledged.withLock { $0 = max($0, position) } }
}
