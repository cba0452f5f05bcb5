package import ClusterModel
import Consensus
import EventLoop
import Synchronization

/// The state of flow control that the master's loop shares with the client loops.
package final class WriteGate: Sendable {
    package struct LongStatement: Sendable {
        package let position: Position
        package let durationMs: Int
    }

    private static let longStatementMsMin: Int = 200
    private static let longStatementsMax: Int = 1000

    private let isLimited: Atomic<Bool> = Atomic(false)
    private let admission: Mutex<WriteAdmission> = Mutex(WriteAdmission())
    private let longStatements: Mutex<[LongStatement]> = Mutex([])

    package init() {}

    package var isThrottling: Bool { isLimited.load(ordering: .relaxed) }
    package var admittedCount: Int { admission.withLock(\.admittedCount) }

    package var queuedMs: Int { admission.withLock { $0.queuedMs(nowUs: Int(EventLoop.nowNanoseconds() / 1000)) } }

    /// Nil ends the limit.
    package func limit(toPerSecond rate: Double?) {
        admission.withLock { $0.perSecond = rate }
        isLimited.store(rate != nil, ordering: .relaxed)
    }

    /// Returns the milliseconds for which a write transaction that begins now must wait.
    package func admit() -> Int {
        admission.withLock { $0.admit(nowUs: Int(EventLoop.nowNanoseconds() / 1000)) } / 1000
    }

    /// Records a DDL statement, which takes about as long again on each slave.
    package func recordDDL(_ position: Position, durationMs: Int) {
        guard durationMs >= Self.longStatementMsMin else { return }
        longStatements.withLock {
            if $0.count < Self.longStatementsMax {
                $0.append(LongStatement(position: position, durationMs: durationMs))
            }
        }
    }

    /// Returns the long statements after `position`, and forgets the others.
    package func longStatements(after position: Position) -> [LongStatement] {
        longStatements.withLock { statements in
            statements.removeAll { $0.position <= position }
            return statements
        }
    }
}
