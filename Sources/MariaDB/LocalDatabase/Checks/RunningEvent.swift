import ClusterModel
import EventLoop
import MariaDBConnector

/// A scheduled event that the database is running.
package struct RunningEvent: Sendable {
    /// The server shows only the database and the definer of an event's thread. So the name is that of the event with
    /// the running statement, or else of the one that began last.
    private static let listSQL: String = """
        SET STATEMENT max_statement_time=2 FOR SELECT p.DB, (SELECT e.name FROM mysql.event e WHERE BINARY e.db = \
        BINARY p.DB AND BINARY e.definer = BINARY CONCAT(p.USER, '@', p.HOST) ORDER BY LOCATE(p.INFO_BINARY, e.body) > \
        0 DESC, e.last_executed DESC LIMIT 1), p.USER FROM information_schema.PROCESSLIST p WHERE p.COMMAND = \
        'Connect' AND p.DB IS NOT NULL AND p.USER NOT IN ('unauthenticated user', 'system user') LIMIT 100
        """

    /// It is qualified by its database.
    package let name: String
    package let user: String

    /// A thread that matches no event belongs to a client that is logging in.
    private init?(_ row: inout RowReader) {
        let database: String = row.text()
        guard let event = row.optionalText() else { return nil }
        name = "\(database).\(event)"
        user = row.text()
    }

    /// Finds none if the database does not answer, because a failing master must be able to hand over.
    @LoopActor package static func list(
        in database: LocalDatabase,
        _ done: @escaping @LoopActor ([RunningEvent]) -> Void
    ) {
        var pending: (@LoopActor ([RunningEvent]) -> Void)? = done
        let timer: TimerID = database.loop.after(milliseconds: 500) { pending.take()?([]) }
        database.control.query(listSQL) { [loop = database.loop] result in
            loop.cancel(timer)
            pending.take()?((try? result.get().rows.decode(RunningEvent.init)) ?? [])
        }
    }
}
