import Dispatch
import Glibc

/// Delivers signals as callbacks on the loop, and disables their default actions.
@LoopActor package final class Signals {
    private var sources: [any DispatchSourceSignal] = []

    package init() { signal(SIGPIPE, SIG_IGN) }

    /// Calls `action` on the loop each time the process receives `number`.
    package func addHandler(_ number: Int32, _ action: @escaping @LoopActor () -> Void) {
        signal(number, SIG_IGN)
        let source = DispatchSource.makeSignalSource(signal: number, queue: LoopActor.queue)
        source.setEventHandler { action() }
        source.activate()
        sources.append(source)
    }
}
