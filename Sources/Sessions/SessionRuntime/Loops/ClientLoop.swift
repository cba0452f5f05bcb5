import CSystem
package import EventLoop
package import NodeConfig
import NodeCore
import NodeLogging
package import SystemIO

/// The threads and event loops that serve clients.
@LoopActor package struct ClientThreads {
    let clientThreads: [(LoopExecutor, EventLoop)]
    let httpThread: (LoopExecutor, EventLoop)

    package var clientLoopCount: Int { clientThreads.count }

    package init(_ settings: NodeSettings) throws(SystemError) {
        var all: [(LoopExecutor, EventLoop)] = []
        for number
            in 1...settings.clientLoopCount(cores: MachineResources().coreCount(schedulable: Int(ddb_core_count())))
        {
            let executor = LoopExecutor("ddbnode.clients-\(number)")
            all.append((executor, try executor.makeLoop()))
        }
        self.clientThreads = all
        let executor = LoopExecutor("ddbnode.http")
        httpThread = (executor, try executor.makeLoop())
    }
}

/// An event loop that serves clients, and its thread. Its state is not Sendable, so the compiler confines it to that
/// thread.
package actor ClientLoop {
    nonisolated let executor: LoopExecutor
    package nonisolated var unownedExecutor: UnownedSerialExecutor { executor.asUnownedSerialExecutor() }
    package private(set) var service: ClientService?
    nonisolated let meter = LoopMeter()

    /// The actor runs on `executor`, which may get its event loop later.
    init(_ executor: LoopExecutor) { self.executor = executor }

    func startService(
        _ loop: sending EventLoop,
        _ common: SharedClientState,
        _ services: HostServices,
        _ node: NodeFacts,
        log: NodeLog
    ) {
        service = ClientService(SessionEnvironment(loop, common, services, node, log: log, meter: meter))
    }

    /// Runs `body` in a turn of this loop. Calls run in the order in which they were posted.
    package nonisolated func post(_ body: @escaping @Sendable (ClientService) -> Void) {
        executor.post { self.assumeIsolated { if let service = $0.service { body(service) } } }
    }
}
