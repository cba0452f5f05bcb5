package import ClusterModel
package import Glibc

/// One ddbnode process with its configuration, log and data directory. The cluster tests and the fault campaign start
/// their nodes through it.
package final class NodeProcess {
    package let name: String
    /// The node's number in its harness. It is also its ID, unless the node joined again.
    package let number: Int
    package let address: NodeAddress
    /// The working directory, which has the configuration and the log.
    package let home: String
    /// The value of HOME, which the nodes of a cluster share.
    package let userHome: String
    package var role: String
    package var master: NodeAddress?
    /// The other top-level keys of the configuration, each with its JSON value.
    package var settings: [String: String]
    /// A command that runs the node, such as one that enters a network namespace.
    package var through: [String] = []
    /// A file that receives the output instead of `log`.
    package var output: String?
    package private(set) var pid: pid_t = 0
    /// The exit code, or the negated signal. Nil until `isRunning` has seen the process end.
    package private(set) var exitCode: Int32?
    private let program: String

    /// - Parameter master: the node that a slave or a witness joins.
    package init(
        name: String,
        number: Int = 0,
        at address: NodeAddress,
        in root: String,
        binary: String,
        role: String,
        master: NodeAddress?,
        settings: [String: String]
    ) throws(Failure) {
        self.name = name
        self.number = number
        self.address = address
        program = binary
        self.settings = settings
        home = "\(root)/\(name)"
        userHome = root
        self.role = role
        self.master = master
        try Files.makeDirectory(home)
    }

    deinit { kill() }

    package var port: UInt16 { address.port }
    package var data: String { home + "/data" }
    package var configuration: String { home + "/node.json" }
    package var log: String { home + "/log" }
    package var driverSocket: String { home + "/sql" }

    package func writeConfiguration() throws(Failure) {
        // Without a reason the node opens no further port, because that might belong to another node that is stopped
        // for a moment.
        var all = [
            "role": "\"\(role)\"", "listen": "\"\(address)\"", "data": "\"\(data)\"", "http": #"{"listen": "off"}"#,
        ]
        all["master"] = master.map { "\"\($0)\"" }
        if role != "witness" { all["mysql"] = #"{"listen": "off", "socket": "\#(driverSocket)"}"# }
        let members = all.merging(settings) { $1 }.sorted { $0.key < $1.key }.map { "\"\($0.key)\": \($0.value)" }
        try Files.write("{\n" + members.joined(separator: ",\n") + "\n}\n", to: configuration)
    }

    // MARK: The process

    /// Starts the node, and does not wait until it serves.
    package func launch(_ arguments: [String] = []) throws(Failure) {
        try writeConfiguration()
        exitCode = nil
        let command =
            ["/usr/bin/env", "HOME=\(userHome)"] + through + [program, "--config", configuration, "--no-console"]
            + arguments
        pid = try Processes.start(command, in: home, log: output ?? log)
    }

    package var isRunning: Bool {
        guard pid > 0, exitCode == nil else { return false }
        exitCode = Processes.ended(pid)
        return exitCode == nil
    }

    package var runningPID: Int32? { isRunning ? pid : nil }

    /// A message if the node has ended.
    package var end: String? { isRunning ? nil : "\(name) ended with \(exitCode ?? 0)" }

    package func signal(_ number: Int32) { if isRunning { Glibc.kill(pid, number) } }

    /// Kills the node alone with SIGKILL, and waits for its end.
    package func kill() {
        guard isRunning else { return }
        Glibc.kill(pid, SIGKILL)
        for _ in 0..<6000 where isRunning { pause(milliseconds: 5) }
    }

    /// Returns false if the node does not end in time.
    package func waitForEnd(milliseconds: Int) throws(Failure) -> Bool {
        try wait(milliseconds: milliseconds) { isRunning ? "it runs" : nil } == nil
    }

    // MARK: Its database

    /// The ID in the database's PID file, which a crash leaves behind.
    package var databasePID: pid_t? {
        Files.text(data + "/mariadb/mariadb.pid").flatMap { pid_t($0.filter(\.isNumber)) }
    }
    private var runningDatabase: pid_t? { databasePID.flatMap { Processes.isRunning($0, with: data) ? $0 : nil } }

    /// Returns the ID of the signalled process, or nil if no database runs.
    @discardableResult package func signalDatabase(_ number: Int32) -> Int32? {
        runningDatabase.flatMap { Glibc.kill($0, number) == 0 ? $0 : nil }
    }

    /// Kills the node and waits until its database is gone too.
    package func remove() {
        kill()
        for _ in 0..<400 where runningDatabase != nil { pause(milliseconds: 5) }
        signalDatabase(SIGKILL)
    }
}
