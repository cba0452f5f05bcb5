import Glibc
import SystemIO

/// Lets mariadbd itself parse the operator's options, without starting a server.
package enum OptionCheck {
    private static let timeoutMs: UInt64 = 20_000
    private static let helpBytesMax: Int = 4 << 20

    package struct Findings: Sendable {
        /// The value that each option gets.
        package let values: [String: String]
        /// The errors name unknown options and invalid values.
        package let errors: [String], warnings: [String]
    }

    /// Returns what mariadbd makes of the operator's options and a node's defaults. The call blocks.
    ///
    /// - Parameter program: the configured mariadbd, or nil to search the standard directories.
    /// - Throws: if mariadbd is missing or cannot be run.
    package static func evaluate(_ settings: [ServerSetting], program: String?) throws(MariaDBServerError) -> Findings {
        // The server limits other options by this one, which a node sets itself.
        let connections: [String] = ["--max-connections=\(PrivateServerOptions.defaultConnectionsMax)"]
        return try help(
            connections + Arguments.overridableDefaults(settings) + settings.flatMap(\.arguments),
            secretsOf: settings,
            program: program
        )
    }

    /// Returns the value of each option with which a node would start its database.
    package static func effectiveValues(ofNode options: PrivateServerOptions) throws(MariaDBServerError) -> [String:
        String]
    {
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
    package static func effectiveValues(underOptionFile path: String?, program: String?) throws(MariaDBServerError)
        -> [String: String]
    {
        try help([], secretsOf: [], optionFiles: path.map { ["--defaults-file=" + $0] } ?? [], program: program).values
    }

    private static func help(
        _ arguments: [String],
        secretsOf settings: [ServerSetting],
        optionFiles: [String]? = nil,
        program: String?
    ) throws(MariaDBServerError) -> Findings {
        let directory: String = try System.attempt("create", "a temporary directory") { () throws(SystemError) in
            try FileTree.createTemporary(prefix: "ddbnode-check")
        }
        defer { try? System.removeTree(directory) }
        let log = try ServerLog(path: directory + "/log")
        let output: Int32 = open(directory + "/help", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard output >= 0 else { throw .system(trying: "create", path: directory + "/help", code: errno) }
        defer { close(output) }
        let server: ServerProcess = try ServerProcess(
            MariaDBPrograms(server: program),
            arguments + ["--datadir=\(directory)", "--verbose", "--help"],
            secretsOf: settings,
            secretsFile: directory + "/secrets.cnf",
            optionFiles: optionFiles,
            in: ".",
            output: output,
            log: log
        )
        guard let end = server.child.finish(untilMs: MonotonicClock.nowMs() + timeoutMs) else {
            throw .system(trying: "wait for", path: program ?? "mariadbd", code: ETIMEDOUT)
        }
        let text: [UInt8] = (try? FileIO.readAll(directory + "/help", bytesMax: helpBytesMax)) ?? []
        let values: [String: String] = table(in: text).mapValues { $0.replacing(directory, with: ".") }
        func messages(_ kind: String) -> [String] {
            log.firstLinesUnredacted().compactMap { line in
                line.firstRange(of: kind).map { String(line[$0.upperBound...]) }
            }
        }
        // After an invalid option of a plugin such as InnoDB, the help goes on without that plugin.
        let errors: [String] = messages("[ERROR] ")
        let hasFailed: Bool = !end.isSuccess || errors.contains { $0.hasPrefix("Parsing options for plugin") }
        return Findings(
            values: values,
            errors: !hasFailed ? [] : errors.isEmpty ? ["mariadbd \(end)"] : errors,
            warnings: messages("[Warning] ")
        )
    }

    /// The help ends with a table of names and values, between a line of dashes and an empty line.
    private static func table(in help: [UInt8]) -> [String: String] {
        let lines: [ArraySlice<UInt8>] = help.split(separator: 0x0A, omittingEmptySubsequences: false)
        var values: [String: String] = [:]
        for line in lines.drop(while: { !$0.starts(with: "----------".utf8) }).dropFirst().prefix(while: { !$0.isEmpty }
        ) {
            let name: ArraySlice<UInt8> = line.prefix { $0 != 0x20 }
            let value: String = String(decoding: line.dropFirst(name.count).drop { $0 == 0x20 }, as: UTF8.self)
            values[String(decoding: name, as: UTF8.self).replacing("-", with: "_")] =
                value == "(No default value)" ? "" : value
        }
        return values
    }
}
