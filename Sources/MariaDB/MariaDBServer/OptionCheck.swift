import Glibc
import SystemIO

/// Lets mariadbd itself parse the operator's options, without starting a server.
package enum OptionCheck {
    private static let timeoutMs: UInt64 = 20_000
    private static let helpBytesMax: Int = 4 << 20

    /// Returns the errors that mariadbd reports for unknown options and invalid values. The call blocks.
    ///
    /// - Parameter program: the configured mariadbd, or nil to search the standard directories.
    /// - Parameter fullNames: the names that must be those of options, although mariadbd accepts abbreviations too.
    /// - Throws: if mariadbd is missing or cannot be run.
    package static func errors(in settings: [ServerSetting], program: String?, fullNames: [String] = []) throws(MariaDBServerError) -> [String] {
        let (values, errors) = try help(ServerSetting.arguments(for: settings), secretsOf: settings, program: program)
        return errors.isEmpty ? fullNames.filter { values[$0] == nil }.map { "\($0) is not the full name of an option" } : errors
    }

    /// Returns the value of each option with which a node would start its database.
    package static func effectiveValues(ofNode options: PrivateServerOptions) throws(MariaDBServerError) -> [String: String] {
        let paths: ServerPaths = try ServerPaths(directory: options.dataDirectory)
        let arguments: [String] = try Arguments.forServer(options, paths)
        // The server checks these directories, which exist only once the node has started.
        let usable: [String] = arguments.filter { !$0.hasPrefix("--tmpdir=") && !$0.hasPrefix("--secure-file-priv=") }
        return try help(usable, secretsOf: options.operatorSettings, program: options.program).values
            .merging(["tmpdir": paths.temporaryDirectory, "secure_file_priv": paths.secureFileDirectory]) { $1 }
    }

    /// Returns the value of each option under an option file. The result is empty if the server cannot read that.
    ///
    /// - Parameter path: nil for the files that the server reads by default.
    package static func effectiveValues(underOptionFile path: String?, program: String?) throws(MariaDBServerError) -> [String: String] {
        try help([], secretsOf: [], optionFiles: path.map { ["--defaults-file=" + $0] } ?? [], program: program).values
    }

    private static func help(
        _ arguments: [String], secretsOf settings: [ServerSetting], optionFiles: [String]? = nil, program: String?
    ) throws(MariaDBServerError) -> (values: [String: String], errors: [String]) {
        let directory: String = try System.attempt("create", "a temporary directory") { () throws(SystemError) in
            try FileTree.createTemporary(prefix: "ddbnode-check")
        }
        defer { try? System.removeTree(directory) }
        let log = try ServerLog(path: directory + "/log")
        let output: Int32 = open(directory + "/help", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard output >= 0 else { throw .system(trying: "create", path: directory + "/help", code: errno) }
        defer { close(output) }
        let server: ServerProcess = try ServerProcess(
            MariaDBPrograms(server: program), arguments + ["--datadir=\(directory)", "--verbose", "--help"], secretsOf: settings,
            secretsFile: directory + "/secrets.cnf", optionFiles: optionFiles, in: ".", output: output, log: log)
        guard let end = server.child.finish(untilMs: MonotonicClock.nowMs() + timeoutMs) else {
            throw .system(trying: "wait for", path: program ?? "mariadbd", code: ETIMEDOUT)
        }
        let text: [UInt8] = (try? FileIO.readAll(directory + "/help", bytesMax: helpBytesMax)) ?? []
        let values: [String: String] = table(in: text).mapValues { $0.replacing(directory, with: ".") }
        guard !end.isSuccess else { return (values, []) }
        let errors = log.lastLinesUnredacted().compactMap { line in line.firstRange(of: "[ERROR] ").map { String(line[$0.upperBound...]) } }
        return (values, errors.isEmpty ? ["mariadbd \(end)"] : errors)
    }

    /// The help ends with a table of names and values, between a line of dashes and an empty line.
    private static func table(in help: [UInt8]) -> [String: String] {
        let lines: [ArraySlice<UInt8>] = help.split(separator: 0x0A, omittingEmptySubsequences: false)
        var values: [String: String] = [:]
        for line in lines.drop(while: { !$0.starts(with: "----------".utf8) }).dropFirst().prefix(while: { !$0.isEmpty }) {
            let name: ArraySlice<UInt8> = line.prefix { $0 != 0x20 }
            let value: String = String(decoding: line.dropFirst(name.count).drop { $0 == 0x20 }, as: UTF8.self)
            values[String(decoding: name, as: UTF8.self).replacing("-", with: "_")] = value == "(No default value)" ? "" : value
        }
        return values
    }
}
