import ClusterModel

/// The automatic IDs whose outcome a node has asked for, and that therefore must not commit later.
struct OutcomeFence {
    static let listedMax: Int = 10_000

    private var listed: Set<TransactionID> = []
    /// This bound stands for the IDs that no longer fit the list. Automatic IDs sort by time.
    private var greatestUnlisted: String = ""

    mutating func add(_ id: TransactionID) {
        if listed.count >= Self.listedMax {
            greatestUnlisted = listed.reduce(greatestUnlisted) { max($0, $1.description) }
            listed = []
        }
        listed.insert(id)
    }

    func excludes(_ id: TransactionID) -> Bool { listed.contains(id) || id.description <= greatestUnlisted }
}
