/// Counts each account's connections and limits its share of the pool.
///
/// One account gets at most four fifths of the pool, the next four fifths of the rest, and so on, so no account can
/// starve the others.
///
/// Source: Choudhury and Hahne, Dynamic queue length thresholds for shared-memory packet switches (1998)
struct PoolShares {
    /// An account may hold this many connections for each one that remains free.
    private static let heldPerFreeConnectionMax = 4

    private var inUseByAccount: [DatabaseAccount: Int] = [:]

    subscript(account: DatabaseAccount) -> Int { inUseByAccount[account] ?? 0 }

    mutating func adjustCount(_ account: DatabaseAccount, _ change: Int) {
        let now = self[account] + change
        inUseByAccount[account] = now == 0 ? nil : now
    }

    func mayAcquireAnother(_ account: DatabaseAccount, free: Int) -> Bool {
        let own = self[account]
        return own == 0 ? free > 0 : own + 1 <= Self.heldPerFreeConnectionMax * (free - 1)
    }
}
