package import EventLoop
import MariaDBConnector
import NodeCore

/// Whether there is a view that reads what is each session's own, as `LAST_INSERT_ID()`, itself or by a function.
///
/// Nothing in a statement's text says that it reads such a view. While there is one, no read shares a connection with others', and what another session
/// left in a connection is cleared away first.
@LoopActor package final class SessionViewDetector {
    private static let changes = "SHOW GLOBAL STATUS LIKE 'Com_create_view'"
    /// The server writes calls of stored functions as `name`(…). Its own views call its own functions, which read nothing of a session's.
    private static let any = """
        SELECT EXISTS(SELECT 1 FROM information_schema.views \
        WHERE definer <> 'mariadb.sys@localhost' AND view_definition REGEXP '(last_insert_id|row_count|found_rows|connection_id|lastval)[(]|`[(]') AS found
        """

    private let control: ControlConnection
    private let marks: SessionViewFlag
    /// How many views had been made or changed when they were last looked at.
    private var seen: String?
    private var found = false
    private var isLooking = false

    init(_ control: ControlConnection, _ marks: SessionViewFlag) {
        self.control = control
        self.marks = marks
        marks.listen { [weak self] in LoopActor.post { self?.look() } }
    }

    /// The server was started: it counts from the beginning.
    func begin() {
        (seen, isLooking, found) = (nil, false, false)
        marks.forget()
    }

    /// To be called once a second while the database is up.
    func look() {
        guard !isLooking else { return }
        isLooking = true
        let answered = marks.asked
        control.query(Self.changes) { [weak self] result in
            guard let self else { return }
            guard let count = (try? result.get())?["Value"] else { return self.isLooking = false }
            if count == self.seen { return self.looked(answered) }
            self.control.query(Self.any) { [weak self] result in
                guard let self else { return }
                guard case .success(let found) = result else { return self.isLooking = false }
                (self.seen, self.found) = (count, found.first != "0")
                self.looked(answered)
            }
        }
    }

    private func looked(_ answered: Int) {
        isLooking = false
        if marks.found(found, answering: answered) { look() }
    }
}
