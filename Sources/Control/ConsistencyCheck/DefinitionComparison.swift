import EventLoop
import SchemaCatalog
import TableChecksums

/// This node, or another one that is reached over the network.
@LoopActor protocol DefinitionSource: AnyObject {
    func answer(_ request: DefinitionRequest) async throws(VerifyError) -> DefinitionReply
}

/// Compares one page of a slave's definitions with the master's.
///
/// A first reading only names suspects. Each is read again at a common position, and counts only if no DDL has touched
/// it meanwhile.
@LoopActor struct DefinitionComparison {
    struct Result {
        let start: DefinitionPage.Start
        /// The last object that the result covers, or nil for the scope's end.
        var end: DefinitionName?
        var differences: [DefinitionName: String] = [:]
        /// The suspects that were being changed. They need another comparison.
        var unsettled: Set<DefinitionName> = []
        /// The pages that complete the scope.
        var following: [DefinitionPage.Start] = []
        /// It is false if the scope was only split into its databases.
        var hasCompared: Bool = true

        /// Whether the object is equal on both nodes unless `differences` has it.
        func settles(_ name: DefinitionName) -> Bool {
            let isAfterStart: Bool = start.after.map { name > $0 } ?? true
            let isBeforeEnd: Bool = end.map { name <= $0 } ?? true
            return hasCompared && name.isIn(start.scope) && isAfterStart && isBeforeEnd && !unsettled.contains(name)
        }
    }

    /// A slave may lag, so the wait for it is repeated this often.
    private static let catchUpAttemptsMax: Int = 12
    private static let attemptsPerPageMax: Int = 8

    let master: any DefinitionSource
    let slave: any DefinitionSource

    func compare(_ start: DefinitionPage.Start) async throws(VerifyError) -> Result {
        var result: Result = Result(start: start)
        let reference: DefinitionPage = try await master.answer(.read(start, isPortable: false, atLeast: 0)).page
        if start.scope.database == nil, [.tables, .triggers].contains(start.scope.kind) {
            result.hasCompared = false
            result.following = reference.entries.map {
                DefinitionPage.Start(DefinitionScope(start.scope.kind, database: $0.name.database))
            }
            result.end = reference.end
        } else {
            let copy: DefinitionPage = try await slave.answer(.read(start, isPortable: false, atLeast: 0)).page
            let (suspects, end): ([DefinitionName: String], DefinitionName?) = reference.differences(from: copy)
            result.end = end
            // A scope that cannot be narrowed to one object is read from the same start again.
            for (narrow, names) in Dictionary(grouping: suspects.keys, by: { Self.narrowed(start, to: $0) }) {
                guard let confirmed = try await confirm(narrow, isPortable: reference.version != copy.version) else {
                    result.unsettled.formUnion(names)
                    continue
                }
                for name in names { result.differences[name] = confirmed[name] }
            }
        }
        if let end = result.end { result.following.append(DefinitionPage.Start(start.scope, after: end)) }
        return result
    }

    /// Compares all pages of the scopes. A page is repeated while its objects are being changed, or the master may be
    /// about to repair them.
    func compareAll(_ scopes: [DefinitionScope], pause: @LoopActor (_ milliseconds: Int) async -> Void)
        async throws(VerifyError) -> [Result]
    {
        var starts: [DefinitionPage.Start] = scopes.map { DefinitionPage.Start($0) }
        var results: [Result] = []
        var attemptCount: Int = 0
        while let start = starts.last {
            attemptCount += 1
            let mayRepeat: Bool = attemptCount < Self.attemptsPerPageMax
            do throws(VerifyError) {
                let result: Result = try await compare(start)
                let isFinal: Bool =
                    result.unsettled.isEmpty && !result.differences.keys.contains { $0.kind == .routineGrants }
                if isFinal || !mayRepeat {
                    starts.replaceSubrange((starts.count - 1)..., with: result.following)
                    results.append(result)
                    attemptCount = 0
                    continue
                }
            } catch {
                guard case .schemaChanged = error, mayRepeat else { throw error }
            }
            await pause(ComparisonQueue.retryMs)
        }
        return results
    }

    private static func narrowed(_ start: DefinitionPage.Start, to name: DefinitionName) -> DefinitionPage.Start {
        [.triggers, .accounts].contains(name.scope.kind) ? start : DefinitionPage.Start(name.scope)
    }

    /// Returns the differences at a common position, or nil if the objects are being changed.
    private func confirm(_ start: DefinitionPage.Start, isPortable: Bool) async throws(VerifyError) -> [DefinitionName:
        String]?
    {
        let reference: DefinitionReply = try await master.answer(.readReference(start, isPortable: isPortable))
        guard reference.changedScopes.isEmpty else { return nil }
        let copy: DefinitionPage = try await readSlave(
            .read(start, isPortable: isPortable, atLeast: reference.sequence)
        )
        guard !reference.page.hasEntry(.locked), !copy.hasEntry(.locked) else { return nil }
        let differences: [DefinitionName: String] = reference.page.differences(from: copy).details
        guard !differences.isEmpty else { return [:] }
        // The slave may have gone past that position.
        let watched: DefinitionScope = reference.page.hasEntry(.dependent) ? DefinitionScope(.tables) : start.scope
        return try await master.answer(.change(of: watched, after: reference.cursor)).changedScopes.isEmpty
            ? differences : nil
    }

    private func readSlave(_ request: DefinitionRequest) async throws(VerifyError) -> DefinitionPage {
        for _ in 1..<Self.catchUpAttemptsMax {
            do throws(VerifyError) { return try await slave.answer(request).page } catch {
                guard case .catchUpTimedOut = error else { throw error }
            }
        }
        return try await slave.answer(request).page
    }
}
