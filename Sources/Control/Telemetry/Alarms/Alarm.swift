package import ClusterModel

/// A problem that has lasted long enough to wake an operator.
package struct Alarm: Equatable, Codable, Sendable {
    package enum State: String, Codable, Sendable { case raised = "alarm", recovered = "recovery", test = "test alarm" }

    package var state: State = .raised
    package let kind: ProblemKind
    /// The node or gateway that has the problem, such as `node 2`. It is empty for the whole cluster.
    package let subject: String
    package var text: String

    package init(_ problem: HealthProblem, of subject: String) {
        kind = problem.kind
        self.subject = kind.scope == .cluster ? "" : subject
        // The reader of an alarm has a shell, and no console.
        text = problem.text.replacing("un .promote force", with: "un ddbnode promote --force").replacing(
            /un \.(promote|resume|rebuild|switchover|remove)\b/
        ) { "un ddbnode \($0.1)" }
    }

    package static func test(from speaker: String) -> Alarm {
        var alarm: Alarm = Alarm(
            HealthProblem(.delivery, "This is a test from \(speaker). Nothing has failed."),
            of: speaker
        )
        alarm.state = .test
        return alarm
    }

    /// A node that fails passes through several conditions, which are one alarm.
    package var key: String { kind.scope == .condition ? subject : subject + "/" + kind.rawValue }

    package var severity: EventSeverity { state == .raised ? kind.severity : .info }

    /// It says what has failed, and what to do.
    package var summary: String {
        switch state {
        case .raised: kind.advice.isEmpty ? text : text + " " + kind.advice
        case .recovered: "This problem is over, and needs no action. Its alarm was: " + text
        case .test: text
        }
    }
}
