import EventLoop
import MySQLProtocol
package import SessionMachine
import Synchronization

/// On a gateway: the master's answers to PREPARE, for all loops and sessions.
///
/// An answer only describes a statement. Its execution is prepared by the database, under the session's own privileges,
/// and brings its own columns.
package final class PreparedAnswers: Sendable {
    private struct Entry {
        let statement: PreparedStatement
        let version: DefinitionsVersion
        let storedAtMs: Int
    }

    /// When the recent entries are full, they become the older ones.
    private struct Entries {
        var recent: [PreparationKey: Entry] = [:], older: [PreparationKey: Entry] = [:]
        var recentBytes: Int = 0
    }

    private static let recentBytesMax: Int = 8 << 20
    private static let entryOverheadBytes: Int = 512, columnOverheadBytes: Int = 128
    /// No master learns of DDL that root runs on the database's socket without the binlog.
    private static let lifetimeMs: Int = 60_000

    private let entries: Mutex<Entries> = Mutex(Entries())
    private let latestVersion: Atomic<UInt64> = Atomic(0)

    private var version: DefinitionsVersion { DefinitionsVersion(rawValue: latestVersion.load(ordering: .acquiring)) }

    /// Call this with each version that the master names.
    package func observe(_ named: DefinitionsVersion) {
        guard named.replaces(version) else { return }
        entries.withLock { entries in
            guard named.replaces(version) else { return }
            latestVersion.store(named.rawValue, ordering: .releasing)
            entries = Entries()
        }
    }

    /// - Parameter granted: the version at which the master has last judged the session.
    func answer(for key: PreparationKey, at granted: DefinitionsVersion) -> PreparedStatement? {
        guard granted == version, let entry = entries.withLock({ $0.recent[key] ?? $0.older[key] }),
            entry.version == granted, EventLoop.nowMs() - entry.storedAtMs < Self.lifetimeMs
        else { return nil }
        return entry.statement
    }

    func store(_ statement: PreparedStatement, for key: PreparationKey, at granted: DefinitionsVersion) {
        let bytes: Int = (statement.parameters + statement.columns).reduce(key.byteCount + Self.entryOverheadBytes) {
            $0 + $1.payload.count + Self.columnOverheadBytes
        }
        guard bytes <= Self.recentBytesMax / 16 else { return }
        entries.withLock { entries in
            if entries.recentBytes + bytes > Self.recentBytesMax { entries = Entries(older: entries.recent) }
            entries.recent[key] = Entry(statement: statement, version: granted, storedAtMs: EventLoop.nowMs())
            entries.recentBytes += bytes
        }
    }
}

/// Uses and fills the `PreparedAnswers` for one session.
struct PreparationShortcut {
    /// The PREPARE that the master is answering, and the grant before it.
    private var asked: (key: PreparationKey, grant: ShortcutGrant)?
    private var received: PreparedStatement?

    /// Returns nil if the master must be asked.
    mutating func answer(_ statement: Statement, user: [UInt8], _ scope: SessionScope) -> PreparedStatement? {
        guard let grant = inPlace(&scope.state, { $0.forwarding.shortcutGrant }),
            let key = inPlace(&scope.state, { PreparationKey(statement, user: user, $0) })
        else { return nil }
        if let known = scope.environment.sharedState.preparedAnswers.answer(for: key, at: grant.version) {
            return known
        }
        asked = (key, grant)
        return nil
    }

    mutating func answerReceived(_ statement: PreparedStatement) { if asked != nil { received = statement } }

    /// An answer is kept only if nothing has changed while the database worked on it.
    mutating func reportReceived(_ grant: ShortcutGrant?, _ answers: PreparedAnswers) {
        if let grant { answers.observe(grant.version) }
        guard let (key, before) = asked else { return }
        if let received, received.warnings == 0, grant == before {
            answers.store(received, for: key, at: before.version)
        }
        self = PreparationShortcut()
    }
}
