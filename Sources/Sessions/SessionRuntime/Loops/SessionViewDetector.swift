package import EventLoop
import MariaDBConnector

/// Detects views that read session state such as `LAST_INSERT_ID()`, directly or through a stored function.
///
/// A statement's text does not show that it reads such a view. While one exists, reads do not share connections, and any state that another
/// session left in a connection is cleared first.
@LoopActor package final class SessionViewDetector {
    private static let createViewCountSQL = "SHOW GLOBAL STATUS LIKE 'Com_create_view'"
    /// The pattern matches the built-in session functions, and stored function calls, which the server stores as `name`(…). The server's own
    /// views are excluded, because their functions read no session state.
    private static let sessionViewExistsSQL = """
        SELECT EXISTS(SELECT 1 FROM information_schema.views \
        WHERE definer <> 'mariadb.sys@localhost' AND view_definition REGEXP '(last_insert_id|row_count|found_rows|connection_id|lastval|nextval)[(]|`[(]') AS found
        """

    private let controlConnection: ControlConnection
    private let viewFlag: SessionViewFlag
    /// The value of `Com_create_view` at the last check.
    private var lastCreateViewCount: String?
    private var hasFoundSessionView = false
    private var isChecking = false

    init(_ control: ControlConnection, _ marks: SessionViewFlag) {
        self.controlConnection = control
        self.viewFlag = marks
        marks.setCheckRequestHandler { [weak self] in LoopActor.post { self?.checkViews() } }
    }

    /// Discards the last result, because a restart resets the server's counters.
    func databaseStarted() {
        lastCreateViewCount = nil
        isChecking = false
        hasFoundSessionView = false
        viewFlag.discardResult()
    }

    /// Checks the views again if any was created or altered. Must be called once a second while the database is up.
    func checkViews() {
        guard !isChecking else { return }
        isChecking = true
        let answered = viewFlag.pendingCheckCount
        controlConnection.query(Self.createViewCountSQL) { [weak self] result in
            guard let self else { return }
            guard let count = (try? result.get())?["Value"] else { return self.isChecking = false }
            if count == self.lastCreateViewCount { return self.finishCheck(answered) }
            self.controlConnection.query(Self.sessionViewExistsSQL) { [weak self] result in
                guard let self else { return }
                guard case .success(let found) = result else { return self.isChecking = false }
                self.lastCreateViewCount = count
                self.hasFoundSessionView = found.firstField != "0"
                self.finishCheck(answered)
            }
        }
    }

    private func finishCheck(_ answered: Int) {
        isChecking = false
        if viewFlag.recordCheckResult(hasFoundSessionView, answering: answered) { checkViews() }
    }
}
