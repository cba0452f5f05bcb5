import AdminClient
import DataDirectory
import Glibc
import MariaDBServer
import SystemIO

/// A MariaDB server that runs briefly on a data directory, without network, binlog or authentication.
struct OfflineServer {
    private static let startSecondsMax: Int = 1800

    private let process: Subprocess
    /// A private directory for the socket and the log.
    private let directory: String

    static func run(on datadir: String, options: [String: String], _ body: (OfflineServer) throws(CommandFailure) -> Void) throws(CommandFailure) {
        var template = Array("/tmp/ddbnode-adopt-\(String(repeating: "X", count: 6))".utf8CString)
        guard let directory = mkdtemp(&template).map({ String(cString: $0) }) else { throw CommandFailure("\(SystemError("mkdtemp in /tmp"))") }
        defer { Subprocess.run(["rm", "-rf", "--", directory]) }
        let log = open(directory + "/log", O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        defer { close(log) }
        let own = [
            "--datadir=\(datadir)", "--socket=\(directory)/socket", "--pid-file=\(directory)/pid", "--skip-networking", "--skip-grant-tables",
            "--skip-slave-start", "--skip-log-bin", "--event-scheduler=OFF", "--innodb-buffer-pool-size=128M",
        ]
        let settings = ServerSetting.arguments(for: options.map(ServerSetting.init))
        let words = ["mariadbd", "--no-defaults"] + settings + own + (geteuid() == 0 ? ["--user=root"] : [])
        guard let process = try? Subprocess(words, output: log) else { throw CommandFailure("mariadbd cannot be started") }
        let server = OfflineServer(process: process, directory: directory)
        defer {
            kill(process.pid, SIGTERM)
            process.wait()
        }
        try server.waitUntilReady()
        try body(server)
    }

    private func waitUntilReady() throws(CommandFailure) {
        let deadline = ContinuousClock.now + .seconds(Self.startSecondsMax)
        while (try? run("mariadb", "-e", "DO 1")) == nil {
            guard !process.hasEnded, ContinuousClock.now < deadline else {
                throw CommandFailure("MariaDB does not start on these files:\n" + Subprocess.run(["tail", "-n", "8", directory + "/log"]).output)
            }
            poll(nil, 0, 100)
        }
    }

    /// Runs one of MariaDB's client programs on this server, and returns what it printed.
    @discardableResult func run(_ program: String, _ arguments: String...) throws(CommandFailure) -> String {
        let (code, output) = Subprocess.run([program, "--no-defaults", "--socket=\(directory)/socket", "--user=root"] + arguments, seconds: 86_400)
        guard code == 0 else { throw CommandFailure("\(program) failed with exit code \(code): \(output.suffix(600))") }
        return output
    }
}
