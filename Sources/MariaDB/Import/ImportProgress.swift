import AdminAPI
import BlockingClient
import ImportMachine
import Synchronization

/// The `ImportMachine` that the worker's threads share.
final class ImportProgress: Sendable {
    private let machine: Mutex<ImportMachine> = Mutex(ImportMachine())
    /// The names of the differences that the check of a queued start has reported.
    let named: Mutex<[String]> = Mutex([])
    private let changed: @Sendable (ImportPhase, _ problem: String?) -> Void

    /// - Parameter changed: is called in order whenever the phase or the problem changes.
    init(changed: @escaping @Sendable (ImportPhase, _ problem: String?) -> Void) { self.changed = changed }

    var current: ImportMachine { machine.withLock(\.self) }

    /// Gives the machine an event.
    func send<Result: Sendable>(_ event: (inout ImportMachine) -> Result) -> Result {
        machine.withLock { machine in
            let before: (phase: ImportPhase?, problem: String?) = (machine.phase, machine.problem)
            let result: Result = event(&machine)
            if let phase = machine.phase, phase != before.phase || machine.problem != before.problem {
                changed(phase, machine.problem)
            }
            return result
        }
    }

    func describe(_ activity: String) { send { $0.activityBegan(activity) } }

    /// Long steps call this regularly.
    func checkInterruption() throws(OperationFailure) {
        if current.requestedAction == .abort { throw .transient("the import is being aborted") }
    }
}

extension OperationFailure {
    var problem: ImportReport.Problem { ImportReport.Problem(description, isTransient: isTransient) }
}
