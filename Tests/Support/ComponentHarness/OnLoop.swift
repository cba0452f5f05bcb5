package import EventLoop
import SystemIO

/// The loop of the test process: made once, never released.
@LoopActor private enum TestLoop {
    static let made: Result<EventLoop, SystemError> = {
        do throws(SystemError) { return .success(try LoopActor.makeLoop()) } catch { return .failure(error) }
    }()
}

/// What was waited for did not come in time.
package struct Overdue: Error, CustomStringConvertible {
    let what: String
    let seconds: Double
    package var description: String { "\(what) did not come within \(seconds) s" }
}

@LoopActor private func testLoop() throws(SystemError) -> EventLoop { try TestLoop.made.get() }

/// Runs `body` on the loop as a turn of its own, as an event would.
@LoopActor package func onLoop<T>(_ body: @escaping @LoopActor (EventLoop) throws -> T) async throws -> T {
    try await answered("the turn", within: 600) { loop, once in once.resume(Result { try body(loop) }) }
}

/// Something that belongs to the test's loop, for a test that does not.
@LoopActor package final class Held<Value> {
    package var value: Value
    package init(_ value: Value) { self.value = value }
}

/// Resumes who waits, once.
@LoopActor private final class Once<T> {
    private let continuation: CheckedContinuation<Void, Never>
    private(set) var result: Result<T, any Error>?
    var cancelTimer: (@LoopActor () -> Void)?

    init(_ continuation: CheckedContinuation<Void, Never>) { self.continuation = continuation }

    func resume(_ new: Result<T, any Error>) {
        guard result == nil else { return }
        cancelTimer?()
        result = new
        continuation.resume()
    }
}

@LoopActor private func answered<T>(
    _ what: String,
    within seconds: Double,
    _ start: @escaping @LoopActor (EventLoop, Once<T>) throws -> Void
) async throws -> T {
    let held = Held<Once<T>?>(nil)
    await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
        LoopActor.post {
            let once = Once<T>(continuation)
            held.value = once
            do {
                let loop = try testLoop()
                let timer = loop.after(milliseconds: Int(seconds * 1000)) {
                    once.resume(.failure(Overdue(what: what, seconds: seconds)))
                }
                once.cancelTimer = { loop.cancel(timer) }
                try start(loop, once)
            } catch {
                once.resume(.failure(error))
            }
        }
    }
    guard let result = held.value?.result else { throw Overdue(what: what, seconds: seconds) }
    return try result.get()
}

/// Starts something on the loop and waits for the value it is called back with; throws `Overdue` after `seconds`.
///
/// Whoever calls back a second time is not heard.
@LoopActor package func answer<T>(
    _ what: String = "the answer",
    within seconds: Double = 30,
    _ start: @escaping @LoopActor (EventLoop, @escaping @LoopActor (T) -> Void) throws -> Void
) async throws -> T {
    try await answered(what, within: seconds) { loop, once in try start(loop) { once.resume(.success($0)) } }
}

/// Looks on the loop every few milliseconds until `look` gives something; throws `Overdue` after `seconds`.
@discardableResult
@LoopActor package func until<T>(_ what: String, within seconds: Double = 30, _ look: @escaping @LoopActor () -> T?)
    async throws -> T
{
    try await answer(what, within: seconds) { loop, done in
        Polling(loop, endMs: EventLoop.nowMs() + Int(seconds * 1000), look, done).poll()
    }
}

/// Waits until a condition holds.
@LoopActor package func until(
    _ what: String,
    within seconds: Double = 30,
    holds condition: @escaping @LoopActor () -> Bool
) async throws {
    _ = try await answer(what, within: seconds) { loop, done in
        Polling(loop, endMs: EventLoop.nowMs() + Int(seconds * 1000), { condition() ? true : nil }, done).poll()
    }
}

@LoopActor private struct Polling<T> {
    private let loop: EventLoop
    private let endMs: Int
    private let look: @LoopActor () -> T?
    private let done: @LoopActor (T) -> Void

    init(_ loop: EventLoop, endMs: Int, _ look: @escaping @LoopActor () -> T?, _ done: @escaping @LoopActor (T) -> Void)
    {
        self.loop = loop
        self.endMs = endMs
        self.look = look
        self.done = done
    }

    func poll() {
        if let found = look() { return done(found) }
        guard EventLoop.nowMs() < endMs else { return }
        loop.after(milliseconds: 3) { poll() }
    }
}
