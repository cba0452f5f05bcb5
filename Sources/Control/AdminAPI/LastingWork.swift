/// Work on the master that a switchover would end, and that no other node could continue.
package struct LastingWork: Equatable, Sendable {
    package enum Kind: String, Sendable {
        case event
        /// A transaction with a consistent snapshot, as a dump has.
        case snapshot
        case tableLocks = "table-locks"
    }

    /// What a switchover does about such work.
    package enum Patience: String, Sendable {
        /// It waits for a limited time, and then fails.
        case wait
        /// It waits for that time, and then cuts the work.
        case eventually
        /// It cuts the work at once.
        case force
    }

    private static let listedMax: Int = 5

    package let kind: Kind
    /// The name of an event, or else that of the account.
    package let name: String
    /// The account and its latest statement.
    package let activity: String

    package init(_ kind: Kind, name: String, activity: String) {
        self.kind = kind
        self.name = name
        self.activity = activity
    }

    /// A phrase that names the first few for an operator.
    package static func describe(_ works: [LastingWork]) -> String {
        let listed: [String] = works.prefix(listedMax).map { work in
            switch work.kind {
            case .event: "the event \(work.name) (\(work.activity))"
            case .snapshot: "a consistent snapshot (\(work.activity))"
            case .tableLocks: "table locks (\(work.activity))"
            }
        }
        return listed.joined(separator: ", ") + (works.count > listedMax ? " and \(works.count - listedMax) more" : "")
    }

    /// The same without statements, for a field of a reply.
    static func labels(_ works: [LastingWork]) -> String {
        works.prefix(listedMax).map { "\($0.kind.rawValue):\($0.name)" }.joined(separator: ",")
    }
}
