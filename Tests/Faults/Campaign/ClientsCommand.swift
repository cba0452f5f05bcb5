import ArgumentParser
import CampaignCore
import ClusterHarness
import Glibc
import Synchronization

/// `campaign clients`: the campaign's clients and checks, for a cluster that another program runs and breaks.
struct ClientsCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "clients",
        abstract: "Run the campaign's clients through a gateway until SIGTERM, and then check every database.",
        discussion: "It prints \"ready\" when the clients begin. APP_PASSWORD has the account's password."
    )

    /// Each group has a client that inserts, one that transfers and one that reads.
    private static let groupCount: Int = 3
    private static let runMsMax: Int = 6 * 3_600_000

    @Option(help: "The gateway's socket.") var socket: String
    @Option(help: "The account.") var user: String
    @Argument(help: "The sockets of the nodes' databases, which root may use.") var databases: [String]

    func run() throws {
        EarlyEnd.watchSignals()
        let login: DriverClient.Login = DriverClient.Login(
            user: user,
            password: getenv("APP_PASSWORD").map { String(cString: $0) },
            usesTLS: false
        )
        let load: Load = Load(gatewaySockets: Array(repeating: socket, count: Self.groupCount), login: login)
        do throws(NoReply) {
            try Tables.create(on: try DriverClient(socket: socket, login))
        } catch {
            throw Failure("the tables could not be made: \(error.explanation)")
        }
        load.start()
        say("ready")
        try? hold(milliseconds: Self.runMsMax)
        guard load.stop() else { throw Failure("a client did not come to its end") }
        let history: History = load.history.withLock { $0 }
        let violations: [Violation] = history.violations + (try finalViolations(history))
        for violation in violations.prefix(20) { say("BROKEN \(violation.kind.rawValue): \(violation.explanation)") }
        guard violations.isEmpty, history.counts[.acknowledged] != nil else {
            throw Failure("the cluster broke a promise, or acknowledged nothing")
        }
        say(
            Outcome.allCases.map { "\(history.counts[$0] ?? 0) \($0.rawValue)" }.joined(separator: ", ")
                + " writes, and \(history.reads) reads"
        )
    }

    /// The slaves may still be applying, so only a violation that lasts counts.
    private func finalViolations(_ history: History) throws(Failure) -> [Violation] {
        let check: FinalCheck = FinalCheck(history, accounts: Tables.accounts, initialBalance: Tables.initialBalance)
        let deadlineMs: Int = Clock.nowMs + 30_000
        while true {
            var contents: [NodeContents] = []
            for (index, socket) in databases.enumerated() {
                do throws(NoReply) {
                    contents.append(
                        try Tables.contents(
                            on: try DriverClient(socket: socket, .init(user: "root", usesTLS: false)),
                            node: index + 1
                        )
                    )
                } catch {
                    throw Failure("\(socket) can't be read at the end: \(error.explanation)")
                }
            }
            let violations: [Violation] = check.violations(contents)
            if violations.isEmpty || Clock.nowMs > deadlineMs { return violations }
            pause(milliseconds: 500)
        }
    }
}
