package import ClusterModel
import Glibc
import SystemIO

/// An error in running the private server or handling a snapshot. The description tells the operator what failed, why,
/// and what to do.
package enum MariaDBServerError: Error, Sendable, Equatable, CustomStringConvertible {
    case directoryNotAbsolute(String)
    case directoryInUse(String)
    case noSpace(path: String, freeMiB: UInt64, neededMiB: UInt64)
    case programMissing(String)
    case socketDirectoryUnsafe(path: String, why: String)
    /// An option or account value is empty or contains a line break or a NUL byte.
    case unwritable(what: String)
    case accountsRefused(String)
    case creationFailed(how: String, lastLogLines: [String])
    case startFailed(how: String, lastLogLines: [String])
    case stopFailed(how: String, lastLogLines: [String])
    case newerFiles(files: ServerSeries, installed: ServerSeries)
    case damagedSeriesRecord(path: String)
    case upgradeFailed(program: String, how: String, log: String, lastLogLines: [String])
    /// A program failed while taking or restoring a snapshot. `how` describes its exit.
    case snapshotFailed(program: String, how: String, lastLogLines: [String])
    /// The received snapshot differs from the one that was sent, or cannot be used.
    case snapshotUnusable(String)
    /// A system call failed. The values are the operation (such as `create`), the path and errno.
    case system(trying: String, path: String, code: Int32)

    package var description: String {
        switch self {
        case .directoryNotAbsolute(let path):
            "the data directory \"\(path)\" is not an absolute path; it must start with /"
        case .directoryInUse(let path):
            "the data directory \(path) belongs to another running node; stop that one or choose another directory"
        case .noSpace(let path, let free, let needed):
            """
            \(path) has \(free) MiB free and a new database needs \(needed) MiB; free some space or choose another \
            directory
            """
        case .programMissing(let name): Self.missingProgramMessage(name)
        case .socketDirectoryUnsafe(let path, let why):
            """
            the database's socket cannot be in \(path): \(why); remove it, or choose a data directory with a shorter \
            path
            """
        case .unwritable(let what): "\(what) is empty or has a line break or a zero byte in it; correct it"
        case .accountsRefused(let line): "mariadbd refused to create the node's accounts: \(line)"
        case .creationFailed(let how, let lines):
            "the database's files could not be created: mariadb-install-db \(how)" + Self.logTailMessage(lines)
        case .startFailed(let how, let lines): "mariadbd does not start: it \(how)" + Self.logTailMessage(lines)
        case .stopFailed(let how, let lines): "mariadbd did not stop cleanly: it \(how)" + Self.logTailMessage(lines)
        case .newerFiles(let files, let installed):
            """
            the database's files are of MariaDB \(files), and this machine has \(installed), which would damage them; \
            install \(files) again, or rebuild this node from one with \(installed)
            """
        case .damagedSeriesRecord(let path):
            "\(path) is damaged; copy it from another node with the same series of MariaDB"
        case .upgradeFailed(let program, let how, let log, let lines):
            """
            the database's files were not upgraded, and the next start tries again: \(program) \(how), and its output \
            is in \(log)
            """
                + Self.logTailMessage(lines)
        case .snapshotFailed(let program, let how, let lines):
            "the snapshot failed: \(program) \(how)" + Self.logTailMessage(lines)
        case .snapshotUnusable(let why): "the snapshot can't be used: \(why)"
        case .system(let trying, let path, let code):
            "cannot \(trying) \(path): \(String(cString: strerror(code)))" + Self.advice(code)
        }
    }

    private static func missingProgramMessage(_ name: String) -> String {
        if ["mariadb-backup", "mbstream"].contains(name) {
            return
                """
                \(name) was not found in PATH, \(MariaDBPrograms.standardDirectoriesText); install it with: apt-get \
                install mariadb-backup (Debian, Ubuntu)
                """
        }
        if ["mariadb-dump", "mariadb", "mariadb-check"].contains(name) {
            return
                """
                \(name) was not found in PATH, \(MariaDBPrograms.standardDirectoriesText); install it with: apt-get \
                install mariadb-client (Debian, Ubuntu)
                """
        }
        let key = name.contains("install") ? "database.installProgram" : "database.program"
        let places = name.contains("/") ? "" : " in PATH, \(MariaDBPrograms.standardDirectoriesText)"
        return
            """
            \(name) was not found\(places); install it with: apt-get install mariadb-server-core (Debian, Ubuntu) or \
            name it in \(key)
            """
    }

    private static func logTailMessage(_ lines: [String]) -> String {
        guard !lines.isEmpty else { return "; it wrote nothing to its log" }
        let errors = lines.filter { $0.contains("[ERROR]") }
        let shown = errors.isEmpty ? lines : errors
        // These are MariaDB's messages for EACCES, which suggests that the node once ran as another user, such as root.
        let isForeign = shown.contains { $0.contains("Errcode: 13") || $0.contains("Permission denied") }
        return
            (isForeign
            ? "; files in its data directory belong to another user: chown -R them to the one that runs ddbnode" : "")
            + "; the end of its log:\n" + shown.map { "  " + $0 }.joined(separator: "\n")
    }

    private static func advice(_ code: Int32) -> String {
        switch code {
        case EACCES, EPERM:
            "; give the user that runs ddbnode access to it (a program's file system must allow execution)"
        case ENOSPC, EDQUOT: "; free some space"
        case EROFS: "; choose a directory on a writable file system"
        case ENOTDIR, EEXIST: "; part of the path is not a directory; move that file away"
        case EMFILE, ENFILE: "; raise the limit of open files"
        default: ""
        }
    }
}

extension SystemThread {
    /// Runs `body` on a new thread. `failed` receives the error that it throws, or the failure to create the thread.
    static func run(
        failed: @escaping @Sendable (MariaDBServerError) -> Void,
        _ body: @escaping @Sendable () throws(MariaDBServerError) -> Void
    ) {
        let code = spawn {
            do throws(MariaDBServerError) { try body() } catch { failed(error) }
        }
        if let code { failed(.system(trying: "start", path: "a thread", code: code)) }
    }
}
