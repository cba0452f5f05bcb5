package import EventLoop
import MariaDBConnector
import NodeCore

/// Detects views that read session state such as `LAST_INSERT_ID()`, directly or through a stored function.
///
/// A statement's text does not show that it reads such a view. While one exists, reads do not share connections, and any state that another
/// session left in a connection is cleared first.
@LoopActor package final class SessionViewDetector {
    private static let changes = "SHOW GLOBAL STATUS LIKE 'Com_create_view'"
    /// The pattern matches the built-in session functions, and stored function calls, which the server stores as `name`(…). The server's own
    /// views are excluded, because their functions read no session state.
    private static let any = """
        SELECT EXISTS(SELECT 1 FROM information_schema.views \
        WHERE definer <> 'mariadb.sys@localhost' AND view_definition REGEXP '(last_insert_id|row_count|found_rows|connection_id|lastval)[(]|`[(]') AS found
        """

    private let control: ControlConnection
    private let marks: SessionViewFlag
    /// The value of `Com_create_view` at the last check.
    private var seen: String?
    private var found = false
    private var isLooking = false

    init(_ control: ControlConnection, _ marks: SessionViewFlag) {
        self.control = control
        self.marks = marks
        marks.listen { [weak self] in LoopActor.post { self?.look() } }
    }

    /// Discards the last result, because a restart resets the server's counters.
    func begin() {
        (seen, isLooking, found) = (nil, false, false)
        marks.forget()
    }

    /// Checks the views again if any was created or altered. Must be called once a second while the database is up.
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
