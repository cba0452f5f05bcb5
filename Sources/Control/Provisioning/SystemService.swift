package import AdminClient
import DataDirectory
import Glibc
import SystemIO

/// The systemd service `ddbnode` and its user.
package enum SystemService {
    static let userName: String = "ddbnode"
    static let dropInDirectory: String = "/etc/systemd/system/ddbnode.service.d"

    /// The service's user, if it exists and this process may give files to it.
    package static var owner: (user: UInt32, group: UInt32)? {
        geteuid() == 0 ? getpwnam(userName).map { ($0.pointee.pw_uid, $0.pointee.pw_gid) } : nil
    }

    /// Whether systemd runs here and has the unit. Source: sd_booted(3).
    static var isAvailable: Bool { FileIO.exists("/run/systemd/system") && owner != nil && systemctl("cat").code == 0 }

    /// False if the node has ended, or ends repeatedly.
    static var isRunning: Bool { systemctl("is-active").code == 0 }

    private static func systemctl(_ words: String...) -> ProcessCommand.Output {
        ProcessCommand("systemctl", words + ["ddbnode.service"]).run()
    }

    /// Whether the unit's sandbox can reach the path, and its syntax can express it.
    static func canUse(_ path: String) -> Bool {
        !["/home/", "/root/", "/tmp/", "/var/tmp/", "/dev/", "/run/user/"].contains(where: path.hasPrefix)
            && path.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "/._-".contains($0)) }
    }

    /// Points the unit at paths other than its defaults.
    static func configure(config: String, data: String, secret: String? = nil, repository: String?) throws(SystemError)
    {
        if let repository, canUse(repository) { try writeDropIn(for: repository) }
        let dropIn = dropInDirectory + "/paths.conf"
        if config == Installation.defaultConfigPath, data == Installation.defaultDataPath {
            FileIO.removeIfPresent(dropIn)
        } else {
            try FileIO.createDirectories(dropInDirectory, mode: 0o755)
            let start = "ExecStart=\(ProcessEnvironment.programPath) --config \(config) --no-console"
            try TextFile.replace(
                dropIn,
                with: "[Service]\nExecStart=\n\(start)\nReadWritePaths=\(data)\(secret.map { " -" + $0 } ?? "")\n"
            )
            chmod(dropIn, 0o644)
        }
        ProcessCommand("systemctl", ["daemon-reload"]).run()
    }

    private static func writeDropIn(for repository: String) throws(SystemError) {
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
    package static func allowRepository(_ path: String) throws(CommandFailure) {
        guard canUse(path + "/") else {
            throw CommandFailure(
                "the service's sandbox cannot use \(path); choose a plain path, such as /mnt/backup",
                .usage
            )
        }
        guard isAvailable else {
            throw CommandFailure("this command needs root, on a machine on which systemd has the service ddbnode")
        }
        do throws(SystemError) { try writeDropIn(for: path) } catch {
            throw CommandFailure("the unit's drop-in cannot be written: \(error)")
        }
        ProcessCommand("systemctl", ["daemon-reload"]).run()
    }

    /// Lets a gateway's unit create its socket. systemd creates a directory under /run again after each boot.
    static func configure(socket: String?) throws(SystemError) {
        let dropIn: String = dropInDirectory + "/socket.conf"
        guard let folder = socket.map(TextFile.parentDirectory), canUse(folder + "/"), folder != "/run" else {
            return FileIO.removeIfPresent(dropIn)
        }
        let setting: String =
            folder.hasPrefix("/run/")
            ? "RuntimeDirectory=\(folder.dropFirst(5))\nRuntimeDirectoryPreserve=yes" : "ReadWritePaths=\(folder)"
        try FileIO.createDirectories(dropInDirectory, mode: 0o755)
        try TextFile.replace(dropIn, with: "[Service]\n\(setting)\n")
        chmod(dropIn, 0o644)
    }

    static func start() throws(CommandFailure) {
        for verb in ["enable", "restart"] {
            let output: ProcessCommand.Output = systemctl(verb)
            guard output.code == 0 else { throw failure("systemctl \(verb) ddbnode failed: \(output.text)") }
        }
    }

    static func failure(_ what: String) -> CommandFailure {
        let log = ProcessCommand("journalctl", ["--unit=ddbnode", "--lines=8", "--output=cat", "--no-pager"]).run().text
        return CommandFailure(
            "\(what)\n\(log)\nThe files are written. Correct the cause, then run systemctl restart ddbnode."
        )
    }

    /// Whether AppArmor confines mariadbd to the paths of the distribution's own service.
    static var isDatabaseConfined: Bool {
        let profiles = (try? TextFile.read("/sys/kernel/security/apparmor/profiles"))?.split(separator: "\n") ?? []
        return profiles.contains { $0.hasSuffix("mariadbd (enforce)") }
    }
}
