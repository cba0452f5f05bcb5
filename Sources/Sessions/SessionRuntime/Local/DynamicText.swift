import ClusterModel
import EventLoop
import MariaDBConnector
import NodeCore
import StatementGate
import TextProtocol

/// Dynamic SQL whose text the server has to work out: `PREPARE name FROM @text`, `EXECUTE IMMEDIATE CONCAT(…)`.
extension LocalSession {
    /// Asks for the text first, and runs the statement with it written out, held to the same rules as any other.
    func readThenExecute(_ connection: MariaDBConnection, _ statement: LocalStatement, _ text: Classification.DynamicText) {
        // The server reads the text in the client's character set, and what is binary as it is. A comment at the expression's end must not go on.
        var question = statement.what.facts.contains(.setsForStatement) ? Array(statement.sql[..<text.start]) : []
        question += Array("SELECT IF(CHARSET(s) LIKE _binary'binary', HEX(s), HEX(CONVERT(s USING \(connection.charset)))) FROM (SELECT (".utf8)
        question += statement.sql[text.expression] + Array("\n) AS s) AS d".utf8)
        connection.query(question) { [self] result in
            guard running === connection else { return }
            switch result {
            case .failure(let error):
                refuse(connection, statement, error.lostConnection ? PoolWords.reply(.databaseDown(error)) : error.reply)
            case .success(let found):
                let literal = found.first.map { "_binary x'\($0)'" } ?? "NULL"
                var statement = statement
                var sql = statement.sql
                sql.replaceSubrange(text.expression, with: Array(" \(literal) ".utf8))
                // The server has its own words for none.
                guard let first = found.first, !first.isEmpty else {
                    statement.isWrittenOut(as: sql, statement.what)
                    return execute(connection, statement)
                }
                let read = sql.withUnsafeBytes { classify($0, mode: mode, prepared: prepared) }
                if case .refuse(let refusal) = decide(
                    read, role: .master, options: service.gateOptions(of: account, in: database), session: shape, master: service.masterWords)
                {
                    let code = ProtocolErrorCode(rawValue: refusal.code.rawValue) ?? .unknownStatement
                    return refuse(connection, statement, ReplyError(code, refusal.message))
                }
                guard let what = try? read.get() else { return execute(connection, statement) }
                // It runs under a sql_mode that only the server knows: asking for the text again would never end.
                guard what.dynamicText == nil else {
                    let why = "the node can't tell what this statement does: \(Unsorted.Reason.sqlModeInSameText.words)"
                    return refuse(connection, statement, ReplyError(.unknownStatement, why))
                }
                statement.isWrittenOut(as: sql, what)
                lookThenExecute(connection, statement)
            }
        }
    }

    private func refuse(_ connection: MariaDBConnection, _ statement: LocalStatement, _ error: ReplyError) {
        settle(connection)
        refuse(statement, error)
    }
}
