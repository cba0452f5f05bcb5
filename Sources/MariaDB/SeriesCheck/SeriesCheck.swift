package import AdminAPI
package import BlockingClient
package import ClusterModel

/// Names the programs and the variables that fail or change on a newer series of MariaDB. It changes nothing.
package struct SeriesCheck {
    /// The server has looked for a stored function of that name. A scratch server has no table of them.
    private static let storedFunctionErrors: Set<UInt32> = [1046, 1146, 1305, 1630]

    private let former: ServerSeries
    private let target: ServerSeries
    private let server: BlockingConnection?

    /// - Parameter server: a session of its own on the newer series. Without it, `ServerSeries.additions` judges.
    package init(from former: ServerSeries, to target: ServerSeries, on server: BlockingConnection?) {
        self.former = former
        self.target = target
        self.server = server
    }

    private var known: ServerSeries.Additions { target.additions(since: former) }

    package func findings(of programs: [StoredProgram]) throws(OperationFailure) -> [ImportFinding] {
        // Without a default database, the server would not parse a program as far as its body.
        try server?.run("SET NAMES utf8mb4", "USE mysql")
        defer { try? server?.run("SET SESSION sql_mode=''") }
        var findings: [ImportFinding] = []
        for program in programs {
            if let reason = try refusal(of: program) {
                let effect: String = program.kind == .trigger ? ", so its table would refuse all writes" : ""
                findings.append(
                    ImportFinding(
                        .obstacle,
                        check: "series-program",
                        message: "MariaDB \(target) cannot parse the \(program.label)\(effect): \(reason).",
                        fix:
                            "Create it again on MariaDB \(former), with backticks around a reserved name, or without a removed variable."
                    )
                )
            }
            if program.kind == .function, try isBuiltIn(program.name.table) {
                findings.append(
                    ImportFinding(
                        .warning,
                        check: "series-function",
                        message: "MariaDB \(target) has a built-in function with the name of the \(program.label).",
                        fix: "Write its database in every call, or rename it; any other call gets the built-in one."
                    )
                )
            }
        }
        return findings
    }

    /// - Parameter names: the variables that an operator has set.
    package func findings(ofVariables names: [String]) throws(OperationFailure) -> [ImportFinding] {
        let present: Set<String>? = try (server?.variables().keys).map(Set.init)
        return names.sorted().filter { name in
            present.map { !$0.contains(name) } ?? known.removedVariables.contains(name)
        }
        .map {
            ImportFinding(
                .warning,
                check: "series-variable",
                message: "MariaDB \(target) lacks the variable \($0), so the value that you have set ends.",
                fix: "Check that no application sets or reads it."
            )
        }
    }

    private func refusal(of program: StoredProgram) throws(OperationFailure) -> String? {
        // A server parses the body of a package only if it has the package.
        guard let server, program.kind != .packageBody else { return knownRefusal(of: program) }
        let mode: String = UInt64(program.sqlMode).map(String.init) ?? Quoting.stringLiteral(program.sqlMode)
        try server.run("SET SESSION sql_mode=\(mode)")
        return try server.syntaxError(
            in: program.sql,
            characterSet: program.characterSet,
            missing: known.removedVariables
        ).map { error in
            let place: Substring? = error.description.firstMatch(of: /near '(.{0,40})/)?.1
            return place.map { "the syntax is wrong near '\($0.prefix { $0 != "'" })'" } ?? error.description
        }
    }

    private func knownRefusal(of program: StoredProgram) -> String? {
        let words: [String] = ["", ""] + program.tokens.map(\.word) + [""]
        let scopes: Set<String> = ["session", "global", "local"]
        let known: ServerSeries.Additions = known
        for index in words.indices.dropFirst(2).dropLast() {
            let word: String = words[index]
            let before: String = words[index - 1]
            // Any word is a name beside a dot, in brackets, or after the sign of a variable.
            if known.reservedWords.contains(word), ![".", "@", "["].contains(before), words[index + 1] != "." {
                return "\(word) is a reserved word there"
            }
            let hasScope: Bool = scopes.contains(before == "." ? words[index - 2] : before)
            if known.removedVariables.contains(word), hasScope || before == "@" && words[index - 2] == "@" {
                return "it lacks the variable \(word)"
            }
        }
        return nil
    }

    private func isBuiltIn(_ name: String) throws(OperationFailure) -> Bool {
        guard let server else { return known.functions.contains(name.lowercased()) }
        try server.run("SET SESSION sql_mode=''")
        do throws(OperationFailure) {
            try server.run("PREPARE probe FROM \(Quoting.stringLiteral("SELECT \(Quoting.identifier(name))()"))")
        } catch {
            if error.isTransient { throw error }
            return !Self.storedFunctionErrors.contains(error.number)
        }
        return true
    }
}
