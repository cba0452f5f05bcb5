import CampaignCore
import ClusterHarness

/// The tables that the campaign's clients use.
enum Tables {
    static let accounts: Int = 20
    static let initialBalance: Int = 1000

    static func create(on client: some Requester) throws(NoReply) {
        let accounts = (1...Self.accounts).map { "(\($0), \(Self.initialBalance))" }.joined(separator: ", ")
        // No unique key on v: what is written twice shall be there twice.
        for sql in [
            "CREATE DATABASE campaign",
            "CREATE TABLE campaign.registers (id BIGINT AUTO_INCREMENT PRIMARY KEY, v BIGINT NOT NULL, KEY (v))",
            """
            CREATE TABLE campaign.ledger (id BIGINT AUTO_INCREMENT PRIMARY KEY, v BIGINT NOT NULL, source INT, target \
            INT, amount INT, KEY (v))
            """,
            "CREATE TABLE campaign.accounts (id INT PRIMARY KEY, balance BIGINT NOT NULL)",
            "INSERT INTO campaign.accounts VALUES \(accounts)",
            // A row to be locked, and rows that are slow to send.
            "CREATE TABLE campaign.held (id INT PRIMARY KEY, n BIGINT NOT NULL)",
            "INSERT INTO campaign.held VALUES (1, 0)", "CREATE TABLE campaign.keyless (v INT, n INT)",
            "INSERT INTO campaign.keyless SELECT seq, 0 FROM campaign.seq_1_to_20000",
            "CREATE TABLE campaign.large (v BIGINT PRIMARY KEY, filling LONGBLOB NOT NULL)",
        ] { try client.ok(sql) }
    }

    static func contents(on client: some Requester, node: Int) throws(NoReply) -> NodeContents {
        func numbers(_ sql: String) throws(NoReply) -> [[Int]] {
            try client.ok(sql).rows.map { $0.map { $0.flatMap { Int($0) } ?? 0 } }
        }
        let registers = try numbers("SELECT v, COUNT(*) FROM campaign.registers GROUP BY v").map { ($0[0], $0[1]) }
        let ledger = try numbers("SELECT v, source, target, amount FROM campaign.ledger").map {
            ($0[0], Transfer(from: $0[1], to: $0[2], $0[3]))
        }
        let balances = try numbers("SELECT id, balance FROM campaign.accounts").map { ($0[0], $0[1]) }
        return NodeContents(
            node: node,
            registers: Dictionary(uniqueKeysWithValues: registers),
            ledger: Dictionary(grouping: ledger) { $0.0 }.mapValues { $0.map { $0.1 } },
            balances: Dictionary(uniqueKeysWithValues: balances)
        )
    }
}
