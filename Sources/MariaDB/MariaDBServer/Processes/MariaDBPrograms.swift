package import ClusterModel
import Glibc
import SystemIO

/// Finds MariaDB's programs.
package struct MariaDBPrograms: Sendable {
    static let standardDirectoriesText: String =
        ProgramPath.standardDirectories.dropLast().joined(separator: ", ") + " or "
        + (ProgramPath.standardDirectories.last ?? "")

    private let configuredServer: String?

    /// - Parameter server: the value of `database.program`, or nil to search the standard directories.
    package init(server: String?) { configuredServer = server }

    func server() throws(MariaDBServerError) -> String {
        try Self.find(configuredServer.map { [$0] } ?? ["mariadbd", "mysqld"], in: ProgramPath.directories)
    }

    /// - Parameter named: the value of `database.installProgram`.
    static func installer(named: String?) throws(MariaDBServerError) -> String {
        try find(named.map { [$0] } ?? ["mariadb-install-db", "mysql_install_db"], in: ProgramPath.directories)
    }

    package func backup() throws(MariaDBServerError) -> String { try tool("mariadb-backup", "mariabackup") }
    func mbstream() throws(MariaDBServerError) -> String { try tool("mbstream") }
    package func dump() throws(MariaDBServerError) -> String { try tool("mariadb-dump", "mysqldump") }
    func client() throws(MariaDBServerError) -> String { try tool("mariadb", "mysql") }
    func check() throws(MariaDBServerError) -> String { try tool("mariadb-check") }

    func upgrade() throws(MariaDBServerError) -> String { try tool("mariadb-upgrade") }

    /// Returns the server's version, such as `10.11.19-MariaDB-0+deb12u1`, or nil if it does not run.
    package func serverVersion() -> String? {
        guard let program = try? server() else { return nil }
        let output: ProcessCommand.Output = ProcessCommand(program, ["--no-defaults", "--version"]).run()
        return output.code == 0
            ? output.text.split(separator: " ").first { $0.contains("-MariaDB") }.map(String.init) : nil
    }

    /// A text that changes when the server's file is replaced. It is nil if there is none.
    package func serverFileIdentity() -> String? {
        var status: stat = stat()
        guard let program = try? server(), stat(program, &status) == 0 else { return nil }
        return "\(status.st_dev) \(status.st_ino) \(status.st_ctim.tv_sec)"
    }

    package func series() -> ServerSeries? { serverVersion().flatMap { ServerSeries(version: $0) } }

    /// A tool must have its server's version, so the one that is installed with a configured server comes first.
    private func tool(_ names: String...) throws(MariaDBServerError) -> String {
        if let server = configuredServer, let slash = server.lastIndex(of: "/") {
            let directory: String = String(server[..<slash])
            if let beside = try? Self.find(names, in: [directory, directory + "/../bin"]) { return beside }
        }
        return try Self.find(names, in: ProgramPath.directories)
    }

    private static func find(_ names: [String], in directories: [String]) throws(MariaDBServerError) -> String {
        for name in names { if let path = ProgramPath.find(name, in: directories) { return path } }
        throw .programMissing(names.first ?? "")
    }
}
