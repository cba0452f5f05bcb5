import AdminClient
import DataDirectory
import Glibc
import SystemIO

/// The drop-in files with which a gateway has the loopback port and the socket of this machine's MariaDB server.
///
/// They outlast the import, so that the old server stays read-only and away from those addresses if it is started.
struct TakeoverFiles {
    static let serverUnit: String = "mariadb.service"
    private static let serverDropIn: String = "/etc/systemd/system/mariadb.service.d/ddbnode.conf"
    private static let optionFiles: [String] = ["/etc/mysql/mariadb.conf.d", "/etc/my.cnf.d"].map {
        $0 + "/zz-ddbnode.cnf"
    }

    let gateway: SystemService = SystemService.serving(.gateway)

    private var gatewayDropIn: String { gateway.dropInDirectory + "/take-over.conf" }

    var hasMovedGateway: Bool { FileIO.exists(gatewayDropIn) }

    /// It is nil if this machine has no directory of option files.
    var optionFile: String? { Self.optionFiles.first { FileTree.isDirectory(TextFile.parentDirectory(of: $0)) } }

    /// The socket in its data directory to which the server was moved, or nil if it was not moved.
    var serverSocket: String? {
        let options: String = Self.optionFiles.compactMap { try? TextFile.read($0) }.joined()
        return options.firstMatch(of: /\nsocket = (.+)/).map { String($0.1) }
    }

    func write(serverOptions: [String], port: String, socket: String) throws(CommandFailure) {
        try replace(optionFile ?? Self.optionFiles[0], with: ["[mysqld]"] + serverOptions)
        // The server's unit must neither remove the directory of the gateway's socket, nor run its maintenance through
        // that socket.
        try replace(Self.serverDropIn, with: ["[Service]", "RuntimeDirectory=", "ExecStartPost="])
        let folder: String = String(TextFile.parentDirectory(of: socket).dropFirst("/run/".count))
        let environment: String = "Environment=DDBNODE_MYSQL_LISTEN=127.0.0.1:\(port) DDBNODE_MYSQL_SOCKET=\(socket)"
        try replace(
            gatewayDropIn,
            with: ["[Service]", environment, "RuntimeDirectory=\(folder)", "RuntimeDirectoryPreserve=yes"]
        )
        ProcessCommand("systemctl", ["daemon-reload"]).run()
    }

    /// Removes the files, moves a running gateway to its former address, and gives the socket's directory to the owner
    /// of the server's data directory.
    func remove(datadir: String) {
        let dropIn: String = (try? TextFile.read(gatewayDropIn)) ?? ""
        for path in Self.optionFiles + [Self.serverDropIn, gatewayDropIn] { FileIO.removeIfPresent(path) }
        ProcessCommand("systemctl", ["daemon-reload"]).run()
        ProcessCommand("systemctl", ["try-restart", gateway.unit]).run(timeoutSeconds: 180)
        guard let socket = dropIn.firstMatch(of: /DDBNODE_MYSQL_SOCKET=(\/run\/\S+)/).map({ String($0.1) }) else {
            return
        }
        FileIO.removeIfPresent(socket)
        var owner: stat = stat()
        guard stat(datadir, &owner) == 0 else { return }
        try? FileTree.changeOwner(of: TextFile.parentDirectory(of: socket), user: owner.st_uid, group: owner.st_gid)
    }

    private func replace(_ path: String, with lines: [String]) throws(CommandFailure) {
        do throws(SystemError) {
            try FileIO.createDirectories(TextFile.parentDirectory(of: path), mode: 0o755)
            try TextFile.replace(
                path,
                with: (["# ddbnode gateway take-over --undo removes this file."] + lines).map { $0 + "\n" }.joined()
            )
        } catch { throw CommandFailure("\(path) cannot be written: \(error)") }
        chmod(path, 0o644)
    }
}
