package import ClusterModel

// The lines on the pipes between a master and its import worker. Both run the same binary, so the encoding may change.

/// The first line, which describes the cluster.
package struct ImportWorkerSettings: Equatable, Sendable {
    /// The socket of the master's database, and the node's account in it.
    package var socket: String = ""
    package var user: String = ""
    package var password: String = ""
    package var dataDirectory: String = ""
    /// The secret from which the key for the source's password is derived.
    package var key: String = ""
    /// The address at which the source can replicate from the cluster.
    package var mysqlAddress: NodeAddress?
    package var hasAccounts: Bool = false
    package var offersTLS: Bool = false

    package init() {}

    package init?(line: String) {
        guard let row = CommandMessage.decode(line)?.first, row.count == 8 else { return nil }
        socket = row[0]
        user = row[1]
        password = row[2]
        dataDirectory = row[3]
        key = row[4]
        mysqlAddress = NodeAddress(row[5])
        hasAccounts = row[6] == "true"
        offersTLS = row[7] == "true"
    }

    package var line: String {
        let address: String = mysqlAddress?.description ?? ""
        return CommandMessage.encode([[socket, user, password, dataDirectory, key, address, "\(hasAccounts)", "\(offersTLS)"]])
    }
}

/// Each further line to the worker.
package struct ImportWorkerRequest: Equatable, Sendable {
    package let number: Int
    package let request: ImportRequest

    package init(number: Int, _ request: ImportRequest) {
        self.number = number
        self.request = request
    }

    package init?(line: String) {
        let words: [Substring] = line.split(separator: " ", omittingEmptySubsequences: false)
        guard words.count == 3, let number = Int(words[0]), let action = ImportAction(rawValue: String(words[1])),
            let request = ImportRequest(action, message: words[2])
        else { return nil }
        self.init(number: number, request)
    }

    package var line: String { "\(number) \(request.action.rawValue) \(request.message)" }
}

/// The answer to an `ImportRequest`.
package enum ImportAnswer: Equatable, Sendable {
    /// `check` and `start` give findings.
    case findings([ImportFinding])
    case report(ImportReport)
    case refused(String)

    package var result: Result<AdminResult, ReplyError> {
        switch self {
        case .findings(let findings): .success(.table(AdminTable(ImportFinding.columns, findings.map(\.row))))
        case .report(let report): .success(.table(AdminTable(["name", "value"], report.rows)))
        case .refused(let reason): .failure(ReplyError(.badRequest, reason))
        }
    }
}

/// A line from the worker.
package enum ImportWorkerMessage: Equatable, Sendable {
    case answered(number: Int, ImportAnswer)
    /// The phase or the problem has changed.
    case changed(ImportPhase, problem: String?)

    package init?(line: String) {
        guard let all = CommandMessage.decode(line), let head = all.first, head.count == 3 else { return nil }
        let rows: [[String]] = Array(all.dropFirst())
        switch (head[0], Int(head[1])) {
        case ("findings", let number?): self = .answered(number: number, .findings(rows.compactMap(ImportFinding.init)))
        case ("report", let number?): self = .answered(number: number, .report(ImportReport(rows: rows)))
        case ("refused", let number?): self = .answered(number: number, .refused(head[2]))
        default:
            guard head[0] == "changed", let phase = ImportPhase(rawValue: head[1]) else { return nil }
            self = .changed(phase, problem: head[2].isEmpty ? nil : head[2])
        }
    }

    package var line: String {
        let rows: [[String]] =
            switch self {
            case .answered(let number, .findings(let findings)): [["findings", "\(number)", ""]] + findings.map(\.row)
            case .answered(let number, .report(let report)): [["report", "\(number)", ""]] + report.rows
            case .answered(let number, .refused(let reason)): [["refused", "\(number)", reason]]
            case .changed(let phase, let problem): [["changed", phase.rawValue, problem ?? ""]]
            }
        return CommandMessage.encode(rows)
    }
}
