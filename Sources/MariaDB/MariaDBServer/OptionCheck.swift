import Glibc
import SystemIO

/// Lets mariadbd itself parse the operator's options, without starting a server.
package enum OptionCheck {
    private static let timeoutMs: UInt64 = 20_000

    /// Returns the errors that mariadbd reports for unknown options and invalid values. The call blocks.
    ///
    /// - Parameter program: the configured mariadbd, or nil to search the standard directories.
    /// - Throws: if mariadbd is missing or cannot be run.
    package static func errors(in settings: [ServerSetting], program: String?) throws(MariaDBServerError) -> [String] {
        let directory: String = try System.attempt("create", "a temporary directory") { () throws(SystemError) in
            try FileTree.createTemporary(prefix: "ddbnode-check")
        }
        defer { try? System.removeTree(directory) }
        let log = try ServerLog(path: directory + "/log")
        let help: PipeEnd = try System.attempt("open", "/dev/null", PipeEnd.nullDevice)
        let options: [String] = ServerSetting.arguments(for: settings) + ["--datadir=\(directory)", "--verbose", "--help"]
        let server: ServerProcess = try ServerProcess(
            MariaDBPrograms(server: program), options, secretsOf: settings, secretsFile: directory + "/secrets.cnf", in: directory,
            output: help.descriptor, log: log)
        help.close()
        guard let end = server.child.finish(untilMs: MonotonicClock.nowMs() + timeoutMs) else {
            throw .system(trying: "wait for", path: program ?? "mariadbd", code: ETIMEDOUT)
        }
        guard !end.isSuccess else { return [] }
        let errors = log.lastLinesUnredacted().compactMap { line in line.firstRange(of: "[ERROR] ").map { String(line[$0.upperBound...]) } }
        return errors.isEmpty ? ["mariadbd \(end)"] : errors
    }
}
