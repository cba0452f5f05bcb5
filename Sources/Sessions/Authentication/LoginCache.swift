import MariaDBConnector

/// Caches successful logins by account, client address and password, because many applications connect for every page view.
/// Any account change invalidates the cache. A change that bypasses this node is noticed within a second.
struct LoginCache {
    private struct Entry {
        let age: UInt64
        let untilMs: Int
    }

    /// Entries expire because an account can also change without a statement, when its password expires.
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
