/// How many connections of a pool each account has.
///
/// One account takes four fifths of the pool at most, the next one four fifths of what is left, and so on: so none can shut the others out.
///
/// Source: Choudhury and Hahne, Dynamic queue length thresholds for shared-memory packet switches (1998)
struct PoolShares {
    /// An account may have so many for each that is left.
    private static let ofFree = 4

    private var taken: [DatabaseAccount: Int] = [:]

    subscript(account: DatabaseAccount) -> Int { taken[account] ?? 0 }

    mutating func count(_ account: DatabaseAccount, _ change: Int) {
        let now = self[account] + change
        taken[account] = now == 0 ? nil : now
    }

    /// Whether it may have another of the `free` ones.
    func mayGrow(_ account: DatabaseAccount, free: Int) -> Bool {
        let own = self[account]
        return own == 0 ? free > 0 : own + 1 <= Self.ofFree * (free - 1)
    }
}
