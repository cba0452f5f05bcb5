package import BlockingClient
package import ClusterModel
import NodeLogging
import Synchronization

/// Compacts one history and applies the retention to it. One thread at a time may use it, and any may cancel it.
package final class Housekeeper: @unchecked Sendable {
    /// The verification of a base backup reads all of it, so a failed one is not repeated sooner.
    private static let reverifySeconds: Int = 3600

    private var compactor: Compactor = Compactor()
    private var retention: Retention = Retention()
    private var lostObject: (failure: OperationFailure, base: String?, time: Moment)?
    private let isCancelled: Atomic<Bool> = Atomic(false)

    package init() {}

    package func cancel() { isCancelled.store(true, ordering: .relaxed) }

    package func compact(_ history: History) throws(OperationFailure) {
        guard history.format == .second else { return }
        try compactor.run(history) { isCancelled.load(ordering: .relaxed) }
    }

    /// A store that refuses a deletion is no failure, because its own retention rule may be longer.
    ///
    /// - Returns: the store's refusal, if there was one.
    @discardableResult package func expire(_ history: History, bases: [History.Base], before cutoff: Moment)
        throws(OperationFailure) -> String?
    {
        guard !isCancelled.load(ordering: .relaxed) else { return nil }
        let needed: String? = Retention.oldestNeeded(of: bases, cutoff: cutoff).map { bases[$0].name }
        if let lostObject, lostObject.base == needed,
            abs(Moment.now.seconds - lostObject.time.seconds) < Self.reverifySeconds
        {
            throw lostObject.failure
        }
        do throws(OperationFailure) { try retention.expire(history, bases: bases, before: cutoff) } catch {
            if error.objectFault == .refused { return error.description }
            if error.isLostObject { lostObject = (error, needed, .now) }
            throw error
        }
        return nil
    }
}
