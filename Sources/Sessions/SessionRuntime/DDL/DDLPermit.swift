/// On the master: holds a forwarded DDL statement until its sender has the mark by which a later master can find it.
///
/// A sender without the mark therefore knows that the statement has not run.
enum DDLPermit {
    case notRequired
    /// The next statement must be announced.
    case required
    case awaited(proceed: () -> Void)

    var isRequired: Bool { if case .required = self { true } else { false } }

    mutating func takeWaiter() -> (() -> Void)? {
        guard case .awaited(let proceed) = self else { return nil }
        self = .notRequired
        return proceed
    }
}
