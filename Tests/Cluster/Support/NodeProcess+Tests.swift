import ClusterHarness
import ClusterModel
import Glibc
import Testing

extension NodeProcess: ReachedDatabase {
    convenience init(
        name: String,
        port: UInt16,
        in root: String,
        role: String,
        master: UInt16?,
        settings: [String: String]
    ) throws {
        try self.init(
            name: name,
            at: NodeAddress(host: "127.0.0.1", port: port),
            in: root,
            binary: Self.binary,
            role: role,
            master: master.map { NodeAddress(host: "127.0.0.1", port: $0) },
            settings: settings
        )
    }

    static let binary: String = {
        if let chosen = getenv("DDBNODE") { return String(cString: chosen) }
        // The test bundle lies in the folder of the products; the executable that runs it may be swift's own helper.
        let bundle = CommandLine.arguments.first { $0.hasSuffix(".xctest") }.map {
            String($0[..<($0.lastIndex(of: "/") ?? $0.startIndex)])
        }
        let beside = realpath("/proc/self/exe", nil).map { path in
            defer { free(path) }
            let text = String(cString: path)
            return String(text[..<(text.lastIndex(of: "/") ?? text.startIndex)])
        }
        let places = [bundle, beside].compactMap { $0 }.map { $0 + "/ddbnode" }
        return places.first { access($0, X_OK) == 0 } ?? "ddbnode"
    }()

    var files: String { data + "/files" }
    var socket: String { data + "/mariadb.sock" }

    // MARK: Running

    /// Waits until it answers statements; a slave also until it has joined.
    func waitUntilServing(within seconds: Double = 60) throws {
        try waitUntil("\(name) serves", within: seconds) {
            guard isRunning else { throw NotInTime(description: "\(name) ended with \(exitCode ?? 0)") }
            return (try? connect(timeout: 10).run("SELECT 1").error == nil) ?? false
        }
    }

    func connect(timeout seconds: Int = 60) throws -> Client { try Client(port: port, timeout: seconds) }

    /// Waits until it has ended; its exit code, or the negated signal.
    @discardableResult func waitForEnd(within seconds: Double = 30) throws -> Int32 {
        try waitUntil("\(name) ends", within: seconds) { !isRunning }
        return exitCode ?? 0
    }

    /// Asks it to stop, and waits until it has.
    @discardableResult func stop(within seconds: Double = 40) throws -> Int32 {
        signal(SIGTERM)
        return try waitForEnd(within: seconds)
    }

    /// Has it read its settings again, with these changed.
    func reload(_ changes: [String: String]) throws {
        settings.merge(changes) { $1 }
        try writeConfiguration()
        signal(SIGHUP)
    }

    /// Stops it where it is, until SIGCONT.
    func hold() throws { try Processes.hold(pid) }

    func holdDatabase() throws { try Processes.hold(try #require(databasePID)) }

    func killDatabase() throws { Glibc.kill(try #require(databasePID), SIGKILL) }

    var memory: Int { Processes.memory(pid) }

    // MARK: Asking

    /// A value of `.status`.
    func status(_ name: String) throws -> String {
        try connect().ok(".status").rows.first { $0.first == name }?.last.flatMap { $0 } ?? ""
    }

    /// Waits until the sessions that have chosen this database are gone. The count `clients` cannot show that, because
    /// it includes a stopped node that has connected but sent no greeting.
    func waitUntilSessionsEnd(in database: String) throws {
        let observer = try connect()
        try observer.ok("USE \(database)")
        try waitUntil("only the observer uses \(database)") {
            try observer.ok(".sessions").rows.count { $0[4] == database } == 1
        }
    }

    var logText: String { Files.text(log) ?? "" }

    /// Another thread writes the log, so a line may appear only after a reply has shown its event.
    func logs(_ text: String) -> Bool {
        (try? waitUntil("it logs \(text)", within: 5) { logText.contains(text) }) != nil
    }

    /// The times in the log at which the first snapshot began to arrive and was in use. They sort as text, and are
    /// empty if they are missing. A request that the donor refuses does not count, because the node then gives up its
    /// turn.
    var firstSnapshotPeriod: (began: Substring, ended: Substring) {
        func time(_ event: String) -> Substring {
            logText.split(separator: "\n").first { $0.contains("msg=\"\(event)\"") }?.prefix { $0 != " " } ?? ""
        }
        return (time("receiving a snapshot"), time("the snapshot is in use"))
    }
}
