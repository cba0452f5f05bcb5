import MariaDBConnector

/// Caches successful logins by account, client address and password, because many applications connect for every page
/// view. Any account change invalidates the cache. A change that bypasses this node is noticed within a second.
struct LoginCache {
    private struct Entry {
        let privilegeGeneration: UInt64
        let expiresAtMs: Int
    }

    /// Entries expire because an account can also change without a statement, when its password expires.
    private static let entryLifetimeMs = 10_000
    private static let entriesMax = 1000

    private var entries: [DatabaseAccount: Entry] = [:]

    func contains(_ account: DatabaseAccount, age: UInt64, nowMs: Int) -> Bool {
        guard let found = account.comparisonCopy.flatMap({ entries[$0] }) else { return false }
        return found.privilegeGeneration == age && nowMs < found.expiresAtMs
    }

    mutating func store(_ login: VerifiedLogin, of account: DatabaseAccount, age: UInt64, nowMs: Int) {
        guard let key = account.comparisonCopy, login.requiresOnlyPassword, login.connection == nil else { return }
        if entries.count >= Self.entriesMax { entries = [:] }
        entries[key] = Entry(privilegeGeneration: age, expiresAtMs: nowMs + Self.entryLifetimeMs)
    }
}
