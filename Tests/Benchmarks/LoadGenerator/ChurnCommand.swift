import ArgumentParser
import Glibc
import LoadGeneratorCore

/// `loadgen churn`: clients that come and break off.
struct ChurnCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "churn",
        abstract:
            "Open connections at a fixed rate and reset each: at once, with a request under way, or after its answer."
    )

    @Argument(help: addressHelp) var address: Endpoint
    @OptionGroup var login: AccountOptions
    @OptionGroup var output: OutputOptions
    @Option(help: "Connections a second, 1 to 2000.") var rate = 200
    @Option(help: "How long, up to 3600.") var seconds = 60.0
    @Option(help: "What is asked on two of three.") var sql = "SELECT 1"
    @Option(help: "Instead begin a TLS handshake on each, never end it, and keep so many open, up to 50000.")
    var halfOpen = 0
    @Flag(
        help:
            """
            Instead send each the same TLS ClientHello, and wait for the answer: the node does all its arithmetic, and \
            this side none.
            """
    )
    var hello = false

    func validate() throws {
        try requireRange(rate, 1...2000, "--rate")
        try requireRange(halfOpen, 0...50_000, "--half-open")
        try requireRange(seconds, 0.1...3600, "--seconds")
    }

    func run() throws {
        EarlyEnd.watchSignals()
        let beganNs = monotonicNs()
        var schedule = OpenLoopSchedule(startNs: beganNs, perSecond: rate, seconds: seconds)
        var failed = UInt64(0)
        var firstFailure = nil as String?
        var latency = Histogram()
        let greeting = hello ? try OpenSocket.clientHello() : nil
        var held: [OpenSocket] = []
        defer { for socket in held { socket.end() } }
        while let due = schedule.nextDueNs, !EarlyEnd.isWanted {
            waitUntil(due)
            let number = schedule.taken
            guard let start = schedule.takeDue(nowNs: monotonicNs()) else { continue }
            do throws(Failure) {
                if let greeting {
                    try greet(greeting)
                } else if halfOpen > 0 {
                    try comeAndStay(among: &held)
                } else {
                    try comeAndGo(number)
                }
                latency.record(monotonicNs() - start)
            } catch {
                // The signal that ends the run interrupts the call under way.
                if EarlyEnd.isWanted { break }
                failed += 1
                firstFailure = firstFailure ?? error.explanation
            }
        }
        try show(schedule.taken, in: Double(monotonicNs() - beganNs) / 1e9, latency, failed, firstFailure)
    }

    private func waitUntil(_ due: UInt64) {
        let now = monotonicNs()
        if due > now { pause(milliseconds: Int((due - now) / 1_000_000) + 1) }
    }

    private func comeAndStay(among held: inout [OpenSocket]) throws(Failure) {
        if held.count == halfOpen { held.removeFirst().end() }
        let socket = try OpenSocket(address, login.account)
        held.append(socket)
        // The head of a record of 512 bytes, and the first of them. The node may have hung up already.
        _ = send(socket.descriptor, [0x16, 3, 1, 2, 0, 1] as [UInt8], 6, Int32(MSG_NOSIGNAL))
    }

    private func greet(_ greeting: [UInt8]) throws(Failure) {
        let socket = try OpenSocket(address, login.account)
        defer { socket.end() }
        // More than a request to try again: a key, a certificate and a signature.
        var answer = [UInt8](repeating: 0, count: 512)
        guard send(socket.descriptor, greeting, greeting.count, Int32(MSG_NOSIGNAL)) == greeting.count,
            recv(socket.descriptor, &answer, answer.count, Int32(MSG_WAITALL)) == answer.count, answer[0] == 0x16
        else { throw Failure("the ClientHello was not answered") }
    }

    private func comeAndGo(_ number: UInt64) throws(Failure) {
        let session = try Session(address, login.account, waitSeconds: 5)
        defer { session.reset() }
        switch number % 3 {
        case 0: break
        case 1: try session.send { $0.append(contentsOf: sql.utf8) }
        default: try session.ask(sql)
        }
    }

    private func show(
        _ opened: UInt64,
        in seconds: Double,
        _ latency: Histogram,
        _ failed: UInt64,
        _ firstFailure: String?
    ) throws {
        var report = Report()
        report.add("opened", .count(opened))
        report.add("seconds", .measure(seconds))
        report.add("per_s", .measure(Double(opened) / seconds))
        report.add(latency: latency)
        report.add("failed", .count(failed))
        if let firstFailure { report.add("first_failure", .text(firstFailure)) }
        output.show(report)
        try report.requireNoFailures()
    }
}
