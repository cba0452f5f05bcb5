package import BlockingClient
package import MariaDBServer
import SystemIO

/// A small scratch server of the installed series, which has no data, and only answers questions.
package enum EmptyServer {
    /// The database that has the copied tables.
    package static let copiesDatabase: String = "former"
    private static let copiedBytesMax: Int = 1 << 30

    /// Blocks until the server has ended and its files are gone.
    ///
    /// - Parameters:
    ///   - parent: the directory for its files, or nil for that of temporary files.
    ///   - datadir: a stopped server's data directory, whose tables of routines and events the server gets.
    package static func run<Value>(
        _ programs: MariaDBPrograms,
        in parent: String?,
        copyingProgramsOf datadir: String? = nil,
        _ body: (BlockingConnection) throws(OperationFailure) -> Value
    ) throws(OperationFailure) -> Value {
        let work: String = try OperationFailure.catching { () throws(SystemError) in
            try FileTree.createTemporary(prefix: "ddbnode-scratch", in: parent)
        }
        defer { try? FileTree.remove(work) }
        try OperationFailure.catching { () throws(SystemError) in try createFiles(in: work + "/data", from: datadir) }
        let options: [String] = [
            "--skip-grant-tables", "--innodb-buffer-pool-size=16M", "--innodb-log-file-size=8M",
            "--max-allowed-packet=1G",
        ]
        let server: ScratchServer = try OperationFailure.catching { () throws(MariaDBServerError) in
            try ScratchServer(programs, datadir: work + "/data", work: work, settings: [], options: options)
        }
        defer { withExtendedLifetime(server) {} }
        return try body(
            BlockingConnection(
                .socket(server.socket),
                name: "a scratch server",
                user: "root",
                password: "",
                timeoutSeconds: 600,
                usesTLS: false
            )
        )
    }

    private static func createFiles(in own: String, from datadir: String?) throws(SystemError) {
        for database in ["mysql", copiesDatabase] { try FileIO.createDirectories("\(own)/\(database)", mode: 0o700) }
        guard let datadir else { return }
        func copy(_ source: String, to target: String) throws(SystemError) {
            guard let bytes = try FileIO.readAll("\(datadir)/\(source)", bytesMax: copiedBytesMax) else { return }
            try FileIO.write(bytes, toFile: "\(own)/\(target)")
        }
        // Without this file, Aria takes the tables for another server's and rewrites them, which can fail.
        try copy("aria_log_control", to: "aria_log_control")
        for name in try FileIO.entryNames(in: datadir + "/mysql")
        where name.hasPrefix("proc.") || name.hasPrefix("event.") {
            try copy("mysql/\(name)", to: "\(copiesDatabase)/\(name)")
        }
    }
}
