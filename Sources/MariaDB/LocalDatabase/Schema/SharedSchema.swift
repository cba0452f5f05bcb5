package import EventLoop
package import SchemaCatalog
import Synchronization

/// The `SchemaIndex` of the node's database, which `SchemaReader` keeps current. All loops share it.
package final class SharedSchema: Sendable {
    private struct State {
        var index: SchemaIndex = SchemaIndex()
        /// The sequence numbers of a client's last DDL, and of the last transaction that the reader has seen in a
        /// master's log.
        var expectedSequence: UInt64 = 0, seenSequence: UInt64 = 0
        var hasFailed: Bool = false
        /// It is nil while a request is on its way.
        var requestReading: (@Sendable () -> Void)?

        var isBehindLog: Bool { seenSequence < expectedSequence }
    }

    package static let waitMsMax: Int = 2000
    private static let pollMs: Int = 2

    package let definitionChanges: DefinitionChanges = DefinitionChanges()
    private let state: Mutex<State> = Mutex(State())
    /// A lock-free copy, because every statement reads it.
    private let traitBits: Atomic<UInt32> = Atomic(SchemaTraits.stale.rawValue)
    private let updateCount: Atomic<UInt64> = Atomic(0)
    private let indexChangeCount: Atomic<UInt64> = Atomic(0)

    package init() {}

    /// A number that changes whenever an answer may.
    package var generation: UInt64 { updateCount.load(ordering: .acquiring) }

    /// A number that grows with each DDL statement in the log.
    package var changeCount: UInt64 { indexChangeCount.load(ordering: .acquiring) }

    /// The traits that any object has.
    package var traits: SchemaTraits { SchemaTraits(rawValue: traitBits.load(ordering: .acquiring)) }
    /// Whether a view may read session state. The text of a statement does not show that.
    package var mayHaveSessionView: Bool { !traits.isDisjoint(with: [.sessionView, .staleTable]) }

    package func objects(with trait: SchemaTraits) -> [SchemaObject] {
        state.withLock { $0.index.objects(with: trait) }
    }

    /// Returns the sequences from which the text may draw, and whether there are certainly no others.
    package func sequences(reachedBy text: Mentions, along path: SchemaIndex.Path = .all) -> (
        names: Set<ObjectName>, isComplete: Bool
    ) {
        state.withLock { state in
            let reach: SchemaIndex.Reach = state.index.reach(
                of: state.isBehindLog ? Mentions(inAnyDatabase: nil) : text,
                along: path
            )
            return (state.index.sequences(in: reach), reach.isComplete && !state.isBehindLog)
        }
    }

    /// Calls `done` with whether the text reaches an object with the trait, or with nil if the objects that it names
    /// cannot be read now.
    package func check(
        _ text: @autoclosure () -> Mentions,
        reaches trait: SchemaTraits,
        along path: SchemaIndex.Path,
        on loop: EventLoop,
        done: @escaping (Bool?) -> Void
    ) {
        guard !traits.isDisjoint(with: trait.union(.stale)) else { return done(false) }
        awaitReach(of: text(), along: path, millisecondsMax: Self.waitMsMax, on: loop) {
            done($0?.traits.contains(trait))
        }
    }

    /// Returns the traits of the objects that the text reaches, or nil if one of them must be read first.
    package func traits(reachedBy text: Mentions, along path: SchemaIndex.Path) -> SchemaTraits? {
        completeReach(of: text, along: path)?.traits
    }

    private func completeReach(of text: Mentions, along path: SchemaIndex.Path) -> SchemaIndex.Reach? {
        let reach: SchemaIndex.Reach? = state.withLock { $0.isBehindLog ? nil : $0.index.reach(of: text, along: path) }
        return reach?.isComplete == true ? reach : nil
    }

    /// Calls `done` with nil if the objects cannot be read in time.
    package func awaitReach(
        of text: Mentions,
        along path: SchemaIndex.Path,
        millisecondsMax: Int,
        on loop: EventLoop,
        done: @escaping (SchemaIndex.Reach?) -> Void
    ) {
        let deadlineMs: Int = EventLoop.nowMs() + millisecondsMax
        func attempt() {
            if let found = completeReach(of: text, along: path) { return done(found) }
            guard !state.withLock(\.hasFailed), EventLoop.nowMs() < deadlineMs else { return done(nil) }
            requestReading()
            loop.after(milliseconds: Self.pollMs) { attempt() }
        }
        attempt()
    }

    /// Call this before a client of a master learns that its DDL has run. Without a quorum to wait for, the log is read
    /// only later.
    package func expectDDL(at sequence: UInt64) {
        update { $0.expectedSequence = max($0.expectedSequence, sequence) }
        if isBehindLog { requestReading() }
    }

    private func requestReading() { state.withLock { $0.requestReading.take() }?() }

    // MARK: The reader's side

    var isBehindLog: Bool { state.withLock(\.isBehindLog) }

    /// The handler is called at most once.
    func onNextRequest(_ handler: @escaping @Sendable () -> Void) { state.withLock { $0.requestReading = handler } }
    func setHasFailed(_ hasFailed: Bool) { state.withLock { $0.hasFailed = hasFailed } }
    func forgetExpectedDDL() {
        update {
            $0.expectedSequence = 0
            $0.seenSequence = 0
        }
    }
    func withIndex<Value: Sendable>(_ body: (inout SchemaIndex) -> Value) -> Value { update { body(&$0.index) } }

    /// Returns whether that was awaited.
    func recordLogSeen(upTo sequence: UInt64) -> Bool {
        let wasBehind: Bool = state.withLock { state in
            defer { state.seenSequence = sequence }
            return state.isBehindLog
        }
        if wasBehind { update { _ in } }
        return wasBehind
    }

    private func update<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
        state.withLock { state in
            defer {
                traitBits.store(
                    state.index.traits.union(state.isBehindLog ? .stale : []).rawValue,
                    ordering: .releasing
                )
                indexChangeCount.store(UInt64(state.index.changeCount), ordering: .releasing)
                updateCount.wrappingAdd(1, ordering: .releasing)
            }
            return body(&state)
        }
    }
}
