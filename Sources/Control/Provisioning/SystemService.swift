package import AdminClient
import ClusterModel
import Console
import DataDirectory
import Glibc
import NodeConfig
import SystemIO

/// One of a machine's systemd services, with its default paths.
///
/// The role that is set up first gets the service `ddbnode`. The other gets `ddbnode-node` or `ddbnode-gateway`.
package struct SystemService: Equatable, Sendable {
    /// A witness counts as a node.
    package enum Role: String, Sendable {
        case node, gateway

        package var other: Role { self == .node ? .gateway : .node }
    }

    static let userName: String = "ddbnode"
    private static let first: SystemService = SystemService(name: "ddbnode")

    let name: String

    /// Returns the service that has this role, or that would get it.
    package static func serving(_ role: Role) -> SystemService {
        let second: SystemService = SystemService(name: "ddbnode-\(role.rawValue)")
        return second.role != nil || first.role == role.other ? second : first
    }

    /// Returns nil unless this role is set up on this machine.
    package static func existing(_ role: Role) -> SystemService? {
        let service: SystemService = serving(role)
        return service.role == role ? service : nil
    }

    /// The configuration to which commands refer by default: that of this machine's node, or else of its gateway.
    package static var localConfigPath: String { (existing(.node) ?? serving(.gateway)).configPath }

    /// The services' user, if it exists and this process may give files to it.
    package static var owner: (user: UInt32, group: UInt32)? {
        geteuid() == 0 ? getpwnam(userName).map { ($0.pointee.pw_uid, $0.pointee.pw_gid) } : nil
    }

    /// Source: sd_booted(3).
    private static var hasSystemd: Bool { FileIO.exists("/run/systemd/system") }

    /// Whether the unit's sandbox can reach the path, and its syntax can express it.
    static func canUse(_ path: String) -> Bool {
        !["/home/", "/root/", "/tmp/", "/var/tmp/", "/dev/", "/run/user/"].contains(where: path.hasPrefix)
            && path.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "/._-".contains($0)) }
    }

    var unit: String { name + ".service" }
    var dropInDirectory: String { "/etc/systemd/system/\(unit).d" }
    var defaultConfigPath: String { "/etc/\(name)/node.json" }
    package var defaultDataPath: String { "/var/lib/\(name)" }

    /// The file with which systemd would start the service.
    package var configPath: String {
        let command: String = Self.hasSystemd ? systemctl("show", "--property=ExecStart").text : ""
        return command.firstMatch(of: /\s--config[ =](\S+)/).map { String($0.1) } ?? defaultConfigPath
    }

    package var dataPath: String { SettingsSource(file: configPath).loadValidParts().dataDirectory ?? defaultDataPath }

    /// It is nil if the service has no configuration. Everybody may read that of a gateway.
    private var role: Role? {
        let path: String = configPath
        guard FileIO.exists(path) else { return nil }
        return SettingsSource(file: path).loadValidParts().role == .gateway ? .gateway : .node
    }

    /// Whether systemd runs here and has the unit.
    var isAvailable: Bool { Self.hasSystemd && Self.owner != nil && systemctl("cat").code == 0 }

    /// False if the process has ended, or ends repeatedly.
    var isRunning: Bool { Self.hasSystemd && systemctl("is-active").code == 0 }

    private func systemctl(_ words: String...) -> ProcessCommand.Output {
        ProcessCommand("systemctl", words + [unit]).run()
    }

    /// Points the unit at paths other than its defaults.
    func configure(config: String, data: String, secret: String? = nil, repository: String?) throws(SystemError) {
        if let repository, Self.canUse(repository) { try writeDropIn(for: repository) }
        let dropIn: String = dropInDirectory + "/paths.conf"
        if config == defaultConfigPath, data == defaultDataPath {
            FileIO.removeIfPresent(dropIn)
        } else {
            try FileIO.createDirectories(dropInDirectory, mode: 0o755)
            let start: String = "ExecStart=\(ProcessEnvironment.programPath) --config \(config) --no-console"
            try TextFile.replace(
                dropIn,
                with: "[Service]\nExecStart=\n\(start)\nReadWritePaths=\(data)\(secret.map { " -" + $0 } ?? "")\n"
            )
            chmod(dropIn, 0o644)
        }
        ProcessCommand("systemctl", ["daemon-reload"]).run()
    }

    private func writeDropIn(for repository: String) throws(SystemError) {
        let dropIn: String = dropInDirectory + "/backup.conf"
        // The repository in use must stay writable until the cluster has moved to the new one.
        let earlier: [Substring] = try TextFile.read(dropIn)?.split(separator: "\n") ?? ["[Service]"]
        // The dash lets the node start while a share is missing.
        let line: Substring = "ReadWritePaths=-\(repository)"
        try FileIO.createDirectories(dropInDirectory, mode: 0o755)
        try TextFile.replace(dropIn, with: (earlier.filter { $0 != line } + [line]).map { $0 + "\n" }.joined())
        chmod(dropIn, 0o644)
    }

    /// Lets the service write to a directory from its next start on.
    package func allowRepository(_ path: String) throws(CommandFailure) {
        guard Self.canUse(path + "/") else {
            throw CommandFailure(
                "the service's sandbox cannot use \(path); choose a plain path, such as /mnt/backup",
                .usage
            )
        }
        guard isAvailable else {
            throw CommandFailure("this command needs root, on a machine on which systemd has the service \(name)")
        }
        do throws(SystemError) { try writeDropIn(for: path) } catch {
            throw CommandFailure("the unit's drop-in cannot be written: \(error)")
        }
        ProcessCommand("systemctl", ["daemon-reload"]).run()
    }

    /// Lets a gateway's unit create its socket. systemd creates a directory under /run again after each boot.
    func configure(socket: String?) throws(SystemError) {
        let dropIn: String = dropInDirectory + "/socket.conf"
        guard let folder = socket.map(TextFile.parentDirectory), Self.canUse(folder + "/"), folder != "/run" else {
            return FileIO.removeIfPresent(dropIn)
        }
        let setting: String =
            folder.hasPrefix("/run/")
            ? "RuntimeDirectory=\(folder.dropFirst(5))\nRuntimeDirectoryPreserve=yes" : "ReadWritePaths=\(folder)"
        try FileIO.createDirectories(dropInDirectory, mode: 0o755)
        try TextFile.replace(dropIn, with: "[Service]\n\(setting)\n")
        chmod(dropIn, 0o644)
    }

    func start() throws(CommandFailure) {
        for verb in ["enable", "restart"] {
            let output: ProcessCommand.Output = systemctl(verb)
            guard output.code == 0 else { throw failure("systemctl \(verb) \(name) failed: \(output.text)") }
        }
    }

    /// Waits until a master has admitted the gateway.
    func awaitGateway(data: String, _ terminal: Terminal) throws(CommandFailure) {
        let client: ClusterClient = ClusterClient(NodeAccess(.dataDirectory(data)))
        do throws(CommandFailure) {
            try client.wait(for: "the gateway", seconds: 30, terminal) { () throws(CommandFailure) in
                guard isRunning else { throw CommandFailure("the service has stopped") }
                let health: String = (try? client.request(".status"))?["health"] ?? "the gateway is starting"
                return health.hasPrefix("All is well") ? nil : health
            }
        } catch { throw failure(error.message) }
    }

    func failure(_ what: String) -> CommandFailure {
        let log = ProcessCommand("journalctl", ["--unit=\(name)", "--lines=8", "--output=cat", "--no-pager"]).run().text
        return CommandFailure(
            "\(what)\n\(log)\nThe files are written. Correct the cause, then run systemctl restart \(name)."
        )
    }
}
