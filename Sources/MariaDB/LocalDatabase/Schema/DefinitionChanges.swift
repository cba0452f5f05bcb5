package import SchemaCatalog
import Synchronization

/// Numbers the parts of this database's definitions that may have changed, whatever the cause, so that the master can
/// compare them. All loops share it.
package final class DefinitionChanges: Sendable {
    private struct State {
        var run: UInt32 = .random(in: 0 ... .max)
        var lastNumber: Int = 0
        var numbers: [DefinitionScope: Int] = [:]
        /// The changes up to this number are no longer known one by one.
        var forgottenNumber: Int = 0
        var settledCursor: DefinitionCursor?
    }

    private static let scopeCountMax: Int = 20_000
    private static let scopesPerAnswer: Int = 500
    private let state: Mutex<State> = Mutex(State())

    package init() {}

    /// It changes with each record, and with each start of the database.
    package var cursor: DefinitionCursor { state.withLock { DefinitionCursor(run: $0.run, number: $0.lastNumber) } }

    /// The last point at which all members were found equal. A new master compares only what has changed since.
    package var settledCursor: DefinitionCursor? { state.withLock { $0.settledCursor } }

    package func settle(at cursor: DefinitionCursor) { state.withLock { $0.settledCursor = cursor } }

    package func record(_ scopes: [DefinitionScope]) {
        state.withLock { state in
            for scope in scopes {
                state.lastNumber += 1
                state.numbers[scope] = state.lastNumber
            }
            guard state.numbers.count > Self.scopeCountMax else { return }
            let forgotten: Int = state.lastNumber - Self.scopeCountMax / 2
            state.numbers = state.numbers.filter { $0.value > forgotten }
            state.forgottenNumber = forgotten
        }
    }

    func databaseStarted() { state.withLock { $0 = State() } }

    /// Returns the next changes, and the cursor behind them. Without a cursor of this run, anything may have changed.
    package func changes(after cursor: DefinitionCursor?) -> (scopes: [DefinitionScope], next: DefinitionCursor) {
        state.withLock { state in
            guard let cursor, cursor.run == state.run, cursor.number >= state.forgottenNumber else {
                return (DefinitionScope.everything, DefinitionCursor(run: state.run, number: state.lastNumber))
            }
            guard cursor.number < state.lastNumber else { return ([], cursor) }
            let next: [(key: DefinitionScope, value: Int)] = Array(
                state.numbers.filter { $0.value > cursor.number }.sorted { $0.value < $1.value }.prefix(
                    Self.scopesPerAnswer
                )
            )
            return (next.map(\.key), DefinitionCursor(run: state.run, number: next.last?.value ?? state.lastNumber))
        }
    }

    /// Whether a change of the scope has been recorded since the cursor.
    package func hasChanged(_ scope: DefinitionScope, after cursor: DefinitionCursor) -> Bool {
        state.withLock { state in
            guard cursor.run == state.run, cursor.number >= state.forgottenNumber else { return true }
            return cursor.number < state.lastNumber
                && state.numbers.contains { $0.value > cursor.number && $0.key.overlaps(scope) }
        }
    }
}
