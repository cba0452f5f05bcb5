package import StatementGate

/// A database's routines and its tables with traits, and which of them DDL has changed since they were read.
///
/// Each question and each change costs only as much as the objects that it concerns.
package struct SchemaIndex: Sendable {
    /// The objects through which a question follows a text.
    package enum Path: Hashable, Sendable {
        case all
        /// The text begins only with views, as a query that calls nothing does.
        case fromViews
        case routines
        /// The text begins with the views that it names, with the tables too if it writes, and with the functions that
        /// it calls.
        case fromStatement(isWrite: Bool, calls: Mentions)
        /// The routines that begin with this count of their caller, and the views that they name.
        case inheriting(EarlierCounts)
        /// The views that a text names, also the tables' triggers if it writes, and the routines that inherit the count
        /// from those.
        case inheritingThroughTables(EarlierCounts, isWrite: Bool)

        fileprivate var onward: Path {
            switch self {
            case .fromViews, .fromStatement: .all
            case .inheritingThroughTables(let count, _): .inheriting(count)
            case .all, .routines, .inheriting: self
            }
        }
    }

    package struct Reach: Sendable {
        /// If they include one of `stale`, there may be any others.
        package fileprivate(set) var traits: SchemaTraits = []
        fileprivate var sequences: Set<ObjectName> = []
        package fileprivate(set) var variableNames: UserVariableNames = UserVariableNames()

        package var isComplete: Bool { traits.isDisjoint(with: .stale) }
    }

    private struct Start: Hashable {
        let object: SchemaScope
        let path: Path
    }

    /// Each scope that must be read, with the number of its last change.
    package private(set) var staleScopes: [SchemaScope: Int] = [:]
    package private(set) var changeCount: Int = 0
    /// The stale scopes of more than one object.
    private var wideScopes: Set<SchemaScope> = []
    private var objects: [SchemaScope: SchemaObject] = [:]
    /// The objects by a key of their name, and then by a key of their database.
    private var byKeys: [String: [String: Set<SchemaScope>]] = [:]
    private var byDatabase: [String: Set<SchemaScope>] = [:]
    private var byTrait: [SchemaTraits: Set<SchemaScope>] = [:]
    private var mayHaveUnreadSequence: Bool = false
    private var reaches: [Start: Reach] = [:]

    package init() { for scope in SchemaScope.everything { invalidate(scope) } }

    // MARK: Questions

    /// The traits that any object has.
    package var traits: SchemaTraits {
        SchemaTraits(byTrait.keys).union(wideStaleness).union(mayHaveUnreadSequence ? .sequence : [])
    }

    private var wideStaleness: SchemaTraits { SchemaTraits(wideScopes.lazy.map(Self.staleness)) }

    package func objects(with trait: SchemaTraits) -> [SchemaObject] {
        byTrait[trait, default: []].compactMap { objects[$0] }
    }

    /// Returns the sequences from which a text with this reach may draw.
    package func sequences(in reach: Reach) -> Set<ObjectName> {
        reach.isComplete && !reach.traits.contains(.runsDynamicSQL)
            ? reach.sequences : Set(objects(with: .sequence).map(\.name))
    }

    package mutating func reach(of text: Mentions, along path: Path) -> Reach {
        let onward: Path = path.onward
        let ignored: SchemaTraits = onward == path && path != .all ? .staleTable : []
        if case .inheritingThroughTables(let count, _) = path, text.words == nil {
            let trait: SchemaTraits = SchemaTraits(reading: count)
            return Reach(
                traits: objects(with: trait).contains { objects[.table($0.name)]?.traits.contains(trait) == true }
                    ? trait : []
            )
        }
        guard text.words != nil else {
            let sequences: Set<ObjectName> = Set(objects(with: .sequence).map(\.name))
            return Reach(traits: traits.subtracting(ignored), sequences: sequences, variableNames: .unknown)
        }
        var all: Reach = Reach(traits: wideStaleness.subtracting(ignored))
        var starts: [SchemaScope] = named(by: text, along: path)
        if case .fromStatement(_, let calls) = path {
            starts += named(by: calls, along: .routines).filter {
                objects[$0]?.traits.isDisjoint(with: [.function, .staleRoutine]) == false
            }
        }
        for object in starts {
            let start: Start = Start(object: object, path: onward)
            let found: Reach = reaches[start] ?? walk(from: start)
            reaches[start] = found
            all.traits.formUnion(found.traits)
            all.sequences.formUnion(found.sequences)
            all.variableNames.formUnion(found.variableNames)
        }
        all.traits.addComparison()
        return all
    }

    private func walk(from start: Start) -> Reach {
        var reach: Reach = Reach()
        var seen: Set<SchemaScope> = [start.object]
        var pending: [SchemaScope] = [start.object]
        while let object = pending.popLast().flatMap({ objects[$0] }) {
            reach.traits.formUnion(object.traits)
            reach.variableNames.formUnion(object.variableNames)
            if object.traits.contains(.sequence) { reach.sequences.insert(object.name) }
            pending += successors(of: object, along: start.path).filter { seen.insert($0).inserted }
        }
        return reach
    }

    private func successors(of object: SchemaObject, along path: Path) -> [SchemaScope] {
        guard case .inheriting(let count) = path else { return object.mentions.flatMap { named(by: $0, along: path) } }
        let views: [SchemaScope] = object.mentions.flatMap { named(by: $0, along: .fromViews) }
        return views + object.callees(inheriting: count).flatMap { named(by: $0, along: path) }
    }

    private func named(by text: Mentions, along path: Path) -> [SchemaScope] {
        let words: Set<String> = text.words ?? []
        let wanted: [String]? = text.database.map { [$0] + words }
        var found: [SchemaScope] = []
        for word in words {
            guard let databases = byKeys[word] else { continue }
            for database in wanted ?? Array(databases.keys) { found += databases[database] ?? [] }
        }
        return found.filter {
            switch path {
            case .all: true
            case .routines, .inheriting: $0.kind == .routines
            case .inheritingThroughTables(_, isWrite: true), .fromStatement(isWrite: true, _): $0.kind != .routines
            case .fromViews, .inheritingThroughTables, .fromStatement:
                objects[$0]?.traits.isDisjoint(with: [.view, .staleTable]) == false
            }
        }
    }

    // MARK: Changes

    package mutating func invalidate(_ scope: SchemaScope) {
        guard scope.kind != .sequence else { return mayHaveUnreadSequence = true }
        changeCount += 1
        guard let database = scope.database, let name = scope.name else {
            staleScopes[scope] = changeCount
            wideScopes.insert(scope)
            return
        }
        // The server may have taken the name for one in another case, and only its answer shows that.
        let isSame: (String?, String) -> Bool = { $0?.lowercased() == $1.lowercased() }
        let affected: Set<SchemaScope> =
            scope.kind == .trigger
            ? byDatabase[database.lowercased(), default: []].filter {
                staleScopes[$0] != nil || objects[$0]?.triggerNames.contains { isSame($0, name) } == true
            }
            : byKeys[Mentions.key(name)]?[Mentions.key(database)]?.filter {
                $0.kind == scope.kind && isSame($0.name, name)
            }.union([scope]) ?? [scope]
        for object in affected {
            staleScopes[object] = changeCount
            set(object, to: objects[object])
        }
    }

    /// Replaces the objects of a scope. It stays stale if it has changed again since the reading began.
    ///
    /// - Parameter change: the scope's number in `staleScopes` before the reading.
    package mutating func store(_ found: [SchemaObject], of scope: SchemaScope, after change: Int) {
        if staleScopes[scope] == change {
            staleScopes[scope] = nil
            wideScopes.remove(scope)
        }
        let nearby: Set<SchemaScope> =
            scope.name != nil ? [scope] : scope.database.map { byDatabase[$0.lowercased()] ?? [] } ?? Set(objects.keys)
        for object in nearby where object.kind == scope.kind {
            let isInScope: Bool = scope.database == nil || object.database == scope.database
            if isInScope { set(object, to: nil) } else { invalidate(object) }
        }
        for object in found {
            set(
                SchemaScope(
                    object.isRoutine ? .routines : .tables,
                    database: object.name.database,
                    name: object.name.name
                ),
                to: object
            )
        }
        if mayHaveUnreadSequence { mayHaveUnreadSequence = traits.contains(.staleTable) }
    }

    private static func staleness(_ scope: SchemaScope) -> SchemaTraits {
        scope.kind == .routines ? .staleRoutine : .staleTable
    }

    /// A stale name has an entry even if nothing is known of it.
    private mutating func set(_ scope: SchemaScope, to new: SchemaObject?) {
        var new: SchemaObject? = new
        if staleScopes[scope] != nil {
            new =
                new
                ?? SchemaObject(
                    ObjectName(database: scope.database ?? "", name: scope.name ?? ""),
                    isRoutine: scope.kind == .routines
                )
            new?.traits.insert(Self.staleness(scope))
        }
        if let old = objects[scope] { updateLists(of: old) { $0?.remove(scope) } }
        if let new { updateLists(of: new) { if $0?.insert(scope) == nil { $0 = [scope] } } }
        objects[scope] = new
        reaches = [:]
    }

    private mutating func updateLists(of object: SchemaObject, _ change: (inout Set<SchemaScope>?) -> Void) {
        func update(_ list: inout Set<SchemaScope>?) {
            change(&list)
            if list?.isEmpty == true { list = nil }
        }
        let routineKeys: [String] =
            object.isRoutine ? [Mentions.anyRoutine, Mentions.key(object.plainName ?? object.name.name)] : []
        for key in Mentions.keys(object.name.name) + routineKeys {
            for database in Mentions.keys(object.name.database) { update(&byKeys[key, default: [:]][database]) }
            if byKeys[key]?.isEmpty == true { byKeys[key] = nil }
        }
        update(&byDatabase[object.name.database.lowercased()])
        for trait in object.traits.members { update(&byTrait[trait]) }
    }
}
