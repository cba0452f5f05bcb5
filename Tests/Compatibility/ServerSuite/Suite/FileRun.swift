import ClusterHarness
import SuiteCore

/// Runs one file's statements on both sides.
final class FileRun {
    private let name: String
    private let known: KnownDifferences
    private let node: NodeSession
    private var plain: PlainClient
    private let server: PlainServer
    /// What is worth a look, line by line.
    private(set) var findings: [String] = []
    /// The nodes answer no longer as they should.
    private(set) var isBroken = false

    /// Codes by which a node refuses what its rules refuse.
    private static let refusals: Set<String> = [
        "DROP-REFUSED", "DATABASE-REFUSED", "ADMIN-REFUSED", "NODE-OWNED", "FILES-REFUSED", "UNKNOWN-STATEMENT",
        "MULTI-REFUSED", "NOT-REPEATABLE", "DIAGNOSTICS-GONE",
    ]

    init(_ name: String, _ known: KnownDifferences, _ cluster: SuiteCluster, _ server: PlainServer) throws(Failure) {
        self.name = name
        self.known = known
        self.server = server
        node = try NodeSession(cluster.master.address)
        plain = try server.connect()
    }

    /// Both sides begin with an empty database `test`.
    func begin() throws(Failure) {
        for sql in ["DROP DATABASE IF EXISTS test", "CREATE DATABASE test", "USE test"] {
            let (own, other) = (onNode(Array(sql.utf8)), plain.run(sql))
            guard own.failure == nil, other.failure == nil else {
                throw Failure("\(name): \(sql): \(own.explanation); plain: \(other.explanation)")
            }
        }
    }

    func run(_ statements: [TestStatement], _ tally: inout Tally) throws(Failure) {
        for statement in statements where !isBroken {
            if EarlyEnd.isWanted { throw Failure("ended by a signal") }
            tally.judged(try judge(statement), statement.text)
        }
    }

    private func judge(_ statement: TestStatement) throws(Failure) -> Tally.Judgement {
        if let reason = known.reasonToSkip(file: name, statement: statement.text) { return .known(reason) }
        let own = onNode(statement.sql)
        // What the node does not run is not run on the other side either, so that both go on alike.
        if let failure = own.failure, Self.refusals.contains(failure.code) {
            findings.append(
                """
                \(name):\(statement.line): refused \(failure.code): \(statement.text.prefix(200)) -> \
                \(failure.message.prefix(200))
                """
            )
            return .refused(failure.code)
        }
        var other = plain.run(statement.sql)
        // A node answers in UTF-8 whatever character set a client has.
        if statement.setsCharset { _ = plain.run("SET character_set_results=utf8mb4") }
        if PlainClient.isGone(other.failure) { plain = try server.connect() }
        // What administers, a node runs as an account that may do more than the clients'.
        if Self.lackOfRights.contains(other.failure?.code ?? ""), own.failure?.code != other.failure?.code {
            other = try administer(statement.sql)
        }
        if own.isLike(other) || own.isLike(other.withoutStatus) { return .alike }
        if let reason = known.reason(file: name, statement: statement.text) { return .known(reason) }
        if own.failure?.code == "1227", Self.runsTexts(statement.text) {
            return .known("within routines and prepared statements clients have the rights of their account alone")
        }
        findings.append(
            """
            \(name):\(statement.line): \(statement.text.prefix(300))\n    node:  \(own.explanation)\n    plain: \
            \(other.explanation)
            """
        )
        return .different
    }

    private static func runsTexts(_ text: String) -> Bool {
        ["CALL", "EXECUTE", "PREPARE"].contains { text.uppercased().hasPrefix($0) }
    }

    /// ER_DBACCESS_DENIED_ERROR, ER_ACCESS_DENIED_ERROR, ER_PASSWORD_NO_MATCH (who may create users needs none),
    /// ER_TABLEACCESS_DENIED_ERROR, ER_SPECIFIC_ACCESS_DENIED_ERROR, ER_PROCACCESS_DENIED_ERROR,
    /// ER_ACCESS_DENIED_NO_PASSWORD_ERROR
    private static let lackOfRights: Set<String> = ["1044", "1045", "1133", "1142", "1227", "1370", "1698"]

    /// Statements that set what a session has set with `SET @name`.
    private static let variables = """
        SELECT CONCAT('SET @`', VARIABLE_NAME, '` = ', IF(VARIABLE_TYPE = 'VARCHAR' OR VARIABLE_VALUE IS NULL, \
        QUOTE(VARIABLE_VALUE), VARIABLE_VALUE)) FROM information_schema.USER_VARIABLES
        """

    private func administer(_ sql: [UInt8]) throws(Failure) -> StatementResult {
        let administrator = try server.connectAsAdministrator()
        let settings = """
            SELECT DATABASE(), CONCAT('SET sql_mode=''', @@sql_mode, ''', character_set_client=', \
            @@character_set_client, ', collation_connection=', @@collation_connection)
            """
        let session = plain.run(settings).parts.first?.rows?.first
        if let mode = session?.last ?? nil { _ = administrator.run(mode) }
        for row in plain.run(Self.variables).parts.first?.rows ?? [] {
            if let set = row.first ?? nil { _ = administrator.run(set) }
        }
        if let database = session?.first ?? nil {
            _ = administrator.run(
                Array("USE `".utf8) + database.flatMap { $0 == 0x60 ? [0x60, 0x60] : [$0] } + Array("`".utf8)
            )
        }
        return administrator.run(sql)
    }

    private func onNode(_ sql: [UInt8]) -> StatementResult {
        do throws(NoReply) { return try node.run(sql) } catch {
            isBroken = true
            var result = StatementResult()
            result.failure = StatementResult.Failure(code: "NO-REPLY", message: error.explanation)
            return result
        }
    }
}
