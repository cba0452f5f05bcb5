import MySQLProtocol
package import StatementGate

/// The named locks that a connection holds, if every statement about them has shown its effect.
struct KnownLocks {
    private static let countMax: Int = 100

    /// A name stands once for each acquisition. The list is nil if it is not certain.
    private(set) var names: [[UInt8]]? = []

    /// - Parameter reply: nil if the statement has failed, or has returned no row.
    mutating func record(_ statement: Statement, reply: LockReply?, mode: LexicalMode) {
        guard var held = names.take(), let reply, let call = statement.plainLockCall(mode: mode) else { return }
        switch call {
        case .acquire(let literal, let form):
            guard reply != .zeroOrNull else { break }
            let isAcquired: Bool = reply == .one && form != .nothing || form == .time
            guard isAcquired, let name = literal ?? statement.firstStringParameter(mode: mode) else { return }
            held.append(name)
        case .release(let literal):
            guard reply != .zeroOrNull else { break }
            let name: [UInt8]? = literal ?? statement.firstStringParameter(mode: mode)
            guard let index = held.firstIndex(where: { $0 == name }) else { return }
            held.remove(at: index)
        }
        if held.count <= Self.countMax { names = held }
    }

    mutating func becameUncertain() { names = nil }
}

extension Statement {
    package func plainLockCall(mode: LexicalMode) -> PlainLockCall? {
        form.executesStatement ? PlainLockCall(sql, classification, mode: mode) : nil
    }

    fileprivate func firstStringParameter(mode: LexicalMode) -> [UInt8]? {
        guard case .execution(let values) = form else { return nil }
        return values.firstString(parameterCount: SessionFunctions.placeholderCount(in: sql, mode: mode))
    }
}
