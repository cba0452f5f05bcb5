import Dispatch
import Glibc

/// Delivers signals as callbacks on the loop, and disables their default actions.
@LoopActor package final class Signals {
    /// The loop holds its own queue for long periods, so signals reach it through its inbox.
    private static let queue: DispatchQueue = DispatchQueue(label: "ddbnode.signals")

    private var sources: [any DispatchSourceSignal] = []

    package init() { signal(SIGPIPE, SIG_IGN) }

    /// Calls `action` on the loop each time the process receives `number`.
    package func addHandler(_ number: Int32, _ action: @escaping @LoopActor @Sendable () -> Void) {
        signal(number, SIG_IGN)
        let source = DispatchSource.makeSignalSource(signal: number, queue: Self.queue)
        source.setEventHandler { @Sendable in LoopActor.post(action) }
        source.activate()
        sources.append(source)
    }
}
