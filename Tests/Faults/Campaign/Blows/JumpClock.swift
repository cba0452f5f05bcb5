import ClusterHarness
import Glibc

/// The wall clock of a node and its database is a day off, from one moment to the next, and right again later.
struct JumpClock: Blow {
    private static let day = 86_400

    let clock: WallClock
    let node: NodeProcess
    let isForward: Bool

    func strike() throws(Failure) {
        try clock.set(isForward ? "+1d" : "-1d")
        let trouble = try wait(milliseconds: 10_000) {
            guard let seconds = (node.ask("SELECT UNIX_TIMESTAMP()")?.rows.first?.first ?? nil).flatMap({ Int($0) })
            else {
                return "it does not tell"
            }
            return abs(seconds - time(nil)) > Self.day / 2 ? nil : "it says \(seconds)"
        }
        if let trouble { throw Failure("the clock of node \(node.number) can't be set: \(trouble)") }
    }

    func end() throws(Failure) { try clock.set("+0") }
}
