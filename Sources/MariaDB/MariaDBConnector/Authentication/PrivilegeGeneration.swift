import Synchronization

/// Counts privilege changes, and says which accounts they concern. No loop reuses a connection that was opened before
/// the latest change.
package final class PrivilegeGeneration: Sendable {
    private let counter: Atomic<UInt64> = Atomic(0)
    private let accounts: Mutex<[String: WatchedAccount]> = Mutex([:])

    package init() {}

    package var value: UInt64 { counter.load(ordering: .acquiring) }
    package func increment() { counter.wrappingAdd(1, ordering: .releasing) }

    /// The existing accounts with which a pool has logged in.
    package var watchedAccounts: [WatchedAccount] { accounts.withLock { Array($0.values) } }

    func watch(_ name: String) -> WatchedAccount {
        accounts.withLock { accounts in
            let account: WatchedAccount = accounts[name] ?? WatchedAccount(name)
            accounts[name] = account
            return account
        }
    }

    /// Begins the next generation with these changes. A nil change takes back a lock.
    package func increment(recording changes: [(account: WatchedAccount, change: WatchedAccount.Change?)]) {
        let next: UInt64 = value + 1
        for (account, change) in changes {
            account.record(change, in: next)
            if change == .dropped { accounts.withLock { $0[account.name] = nil } }
        }
        increment()
    }
}

/// An account that connections have logged in with, and the generations in which it has changed.
package final class WatchedAccount: Sendable {
    /// The cases are in order of severity.
    package enum Change: CaseIterable, Sendable { case privileges, password, locked, dropped }

    /// The form is `user@host`.
    package let name: String
    private let generations: Mutex<[Change: UInt64]> = Mutex([:])

    fileprivate init(_ name: String) { self.name = name }

    fileprivate func record(_ change: Change?, in generation: UInt64) {
        generations.withLock { $0[change ?? .locked] = change.map { _ in generation } }
    }

    /// Returns the most severe change that a connection of this generation has missed.
    package func change(since generation: UInt64) -> Change? {
        generations.withLock { generations in Change.allCases.last { generations[$0, default: 0] > generation } }
    }
}
