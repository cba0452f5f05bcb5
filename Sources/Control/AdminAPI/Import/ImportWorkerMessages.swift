package import ClusterModel

// The messages between a master and its import worker. Each is one line of JSON on a pipe.

/// The first line, which describes the cluster.
package struct ImportWorkerSettings: Equatable, Codable, Sendable {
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

}

/// Each further line to the worker.
package struct ImportWorkerRequest: Equatable, Codable, Sendable {
    package let number: Int
    package let request: ImportRequest

    package init(number: Int, _ request: ImportRequest) {
        self.number = number
        self.request = request
    }

}

/// The answer to an `ImportRequest`.
package enum ImportAnswer: Equatable, Codable, Sendable {
    /// `check` and `start` give findings.
    case findings([ImportFinding])
    case report(ImportReport)
    case refused(String)

    package var result: Result<AdminResult, ReplyError> {
        switch self {
        case .findings(let findings): .success(.control(.findings(findings)))
        case .report(let report): .success(.control(.importStatus(report)))
        case .refused(let reason): .failure(ReplyError(.badRequest, reason))
        }
    }
}

/// A line from the worker.
package enum ImportWorkerMessage: Equatable, Codable, Sendable {
    case answered(number: Int, answer: ImportAnswer)
    /// The phase or the problem has changed.
    case changed(ImportPhase, problem: String?)

}
