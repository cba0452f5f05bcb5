import DequeModule
import EventLoop
import MariaDBConnector

/// Reads the catalog for a loop's replays, which begin together and mostly concern the same few tables.
///
/// Equal requests share a reading that has not begun yet, so each caller's rows are read after its request. Readings
/// run one after another, because interleaved ones would all end late, and the replays would seem to have stalled.
final class SharedReadings {
    /// Receives the rows of each statement, or nil after an error.
    typealias Done = ([[[String?]]]?) -> Void

    private let loop: EventLoop
    private let connection: ControlConnection
    private let onReadingEnded: () -> Void
    /// Each session has at most one request here.
    private var waiters: [[String]: [Done]] = [:]
    private var order: Deque<[String]> = []
    private var isBusy: Bool = false

    init(_ loop: EventLoop, _ connection: ControlConnection, onReadingEnded: @escaping () -> Void) {
        self.loop = loop
        self.connection = connection
        self.onReadingEnded = onReadingEnded
    }

    func read(_ statements: [String], done: @escaping Done) {
        if waiters[statements] == nil { order.append(statements) }
        waiters[statements, default: []].append(done)
        scheduleReading()
    }

    private func scheduleReading() {
        guard !isBusy, !order.isEmpty else { return }
        isBusy = true
        // A closed connection fails at once, and the stack must not grow with each failure.
        loop.after(milliseconds: 0) { [self] in beginReading() }
    }

    private func beginReading() {
        let statements: [String] = order.removeFirst()
        let served: [Done] = waiters.removeValue(forKey: statements) ?? []
        connection.queryInOrder(statements) { [self] result in
            onReadingEnded()
            for done in served { done(try? result.get()) }
            isBusy = false
            scheduleReading()
        }
    }
}
