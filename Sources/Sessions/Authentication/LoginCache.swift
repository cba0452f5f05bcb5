import MariaDBConnector

/// Accounts that the database let in a moment ago: who comes again from the same place with the same password needs no login of its own there, as long as no
/// account was changed: of a change that did not come through this node it hears within a second. Many applications connect for every page they show.
struct LoginCache {
    private struct Entry {
        let age: UInt64
        let untilMs: Int
    }

    /// An account may also change by itself: its password grows old.
    private static let keptMs = 10_000
    private static let entriesMax = 1000

    private var entries: [DatabaseAccount: Entry] = [:]

    func contains(_ account: DatabaseAccount, age: UInt64, nowMs: Int) -> Bool {
        guard let found = account.sealed.flatMap({ entries[$0] }) else { return false }
        return found.age == age && nowMs < found.untilMs
    }

    mutating func note(_ login: VerifiedLogin, of account: DatabaseAccount, age: UInt64, nowMs: Int) {
        guard let key = account.sealed, login.isByPasswordAlone, login.connection == nil else { return }
        if entries.count >= Self.entriesMax { entries = [:] }
        entries[key] = Entry(age: age, untilMs: nowMs + Self.keptMs)
    }
}
