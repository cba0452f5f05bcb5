package import ClusterModel

/// Compares one table across several nodes in chunks by key, and bisects each differing chunk until the rows can be identified.
///
///     findingChunkEnd ──► checksumming ──same──► findingChunkEnd …
///                              └──differs──► bisecting ──► checkingHalf …  or  listing ──► the next differing range or chunk
///
/// The caller performs each returned `Action` and passes its result to the matching `receive…` method, which returns the next action.
package struct TableComparison: Sendable {
    package enum Action: Equatable, Sendable {
        /// Fetch the key of the given row of the range from the given node.
        case cut(KeyRange, row: Int, on: NodeID)
        case sum(KeyRange, on: [NodeID])
        case list(KeyRange, rowsMax: Int, on: [NodeID])
        case finished
    }

    /// A differing range with more rows than this is bisected. A smaller one is compared row by row.
    package static let listedRows = 100
    /// The maximum number of row digests that a node returns for one range. It leaves room for a node that has more rows there than expected.
    package static let listedRowsMax = 400
    /// The search stops after this many ranges of one table were compared row by row, because it is evident by then that the table differs.
    package static let listsMax = 50

    private enum State: Equatable {
        case cutting
        case summing(KeyRange, isLast: Bool)
        case halving(Suspect)
        /// Waiting for the checksums of one half of a differing range.
        case checkingHalf(KeyRange, [NodeID])
        case listing(KeyRange, [NodeID])
        case finished
    }

    /// A range whose checksum on `nodes` differs from the reference node's. `rows` is the highest row count of any node in the range.
    private struct Suspect: Equatable {
        let range: KeyRange
        let nodes: [NodeID]
        let rows: Int
        let fullest: NodeID
    }

    private enum Work: Equatable {
        case checkHalf(KeyRange, [NodeID])
        case narrow(Suspect)
    }

    private let reference: NodeID
    private let isKeyed: Bool
    private var others: [NodeID]
    private var state = State.cutting
    private var work: [Work] = []
    private var cursor: Key?
    private var isAtEnd = false
    private var lists = 0
    /// The size of the next chunk.
    package var size: ChunkSize
    /// The number of the reference node's rows compared so far.
    package private(set) var rowsCompared = 0
    package private(set) var findings: [NodeID: RowDifferences] = [:]

    /// - Parameter reference: the node that the `others` are compared with.
    package init(reference: NodeID, others: [NodeID], isKeyed: Bool, size: ChunkSize = ChunkSize()) {
        self.reference = reference
        self.others = others
        self.isKeyed = isKeyed
        self.size = size
    }

    package mutating func began() -> Action {
        guard isKeyed else {
            isAtEnd = true
            state = .summing(.all, isLast: true)
            return .sum(.all, on: [reference] + others)
        }
        return cutNext()
    }

    /// Drops a node from the comparison. The outstanding action completes without its response.
    package mutating func lost(_ node: NodeID) { others.removeAll { $0 == node } }

    package mutating func wasCut(at key: Key?) -> Action {
        switch state {
        case .cutting:
            isAtEnd = key == nil
            let range = KeyRange(after: cursor, through: key)
            cursor = key
            state = .summing(range, isLast: isAtEnd)
            return .sum(range, on: [reference] + others)
        case .halving(let suspect):
            // Compare the range row by row if the boundary key does not split it.
            guard let key, key != suspect.range.through else { return list(suspect) }
            work.append(.checkHalf(KeyRange(after: key, through: suspect.range.through), suspect.nodes))
            work.append(.checkHalf(KeyRange(after: suspect.range.after, through: key), suspect.nodes))
            return next()
        case .summing, .checkingHalf, .listing, .finished: preconditionFailure("wasCut follows a cut action")
        }
    }

    package mutating func summed(_ sums: [NodeID: RangeChecksum]) -> Action {
        switch state {
        case .summing(let range, _):
            rowsCompared += sums[reference]?.rows ?? 0
            compareSums(range, others, sums)
            return next()
        case .checkingHalf(let range, let nodes):
            compareSums(range, nodes, sums)
            return next()
        case .cutting, .halving, .listing, .finished: preconditionFailure("summed follows a sum action")
        }
    }

    package mutating func listed(_ rows: [NodeID: [RowDigest]]) -> Action {
        guard case .listing(_, let nodes) = state else { preconditionFailure("listed follows a list action") }
        lists += 1
        for node in nodes {
            guard let wanted = rows[reference], let here = rows[node] else { continue }
            findings[node, default: RowDifferences()].compare(wanted, here)
            if max(wanted.count, here.count) >= Self.listedRowsMax { findings[node]?.isCut = true }
        }
        guard lists < Self.listsMax else { return giveUp() }
        return next()
    }

    // MARK: Steps

    private mutating func compareSums(_ range: KeyRange, _ nodes: [NodeID], _ sums: [NodeID: RangeChecksum]) {
        guard let wanted = sums[reference] else { return }
        let differing = nodes.filter { node in sums[node].map { $0 != wanted } ?? false }
        guard !differing.isEmpty else { return }
        guard isKeyed else {
            for node in differing { findings[node, default: RowDifferences()].counts = (sums[node]?.rows ?? 0, wanted.rows) }
            return
        }
        var (fullest, rows) = (reference, wanted.rows)
        for node in differing where sums[node]?.rows ?? 0 > rows { (fullest, rows) = (node, sums[node]?.rows ?? 0) }
        work.append(.narrow(Suspect(range: range, nodes: differing, rows: rows, fullest: fullest)))
    }

    private mutating func next() -> Action {
        guard let step = work.popLast() else { return cutNext() }
        switch step {
        case .checkHalf(let range, let nodes):
            let nodes = nodes.filter { others.contains($0) }
            guard !nodes.isEmpty else { return next() }
            state = .checkingHalf(range, nodes)
            return .sum(range, on: [reference] + nodes)
        case .narrow(let suspect):
            guard suspect.rows > Self.listedRows, suspect.fullest == reference || others.contains(suspect.fullest) else { return list(suspect) }
            state = .halving(suspect)
            return .cut(suspect.range, row: suspect.rows / 2, on: suspect.fullest)
        }
    }

    private mutating func list(_ suspect: Suspect) -> Action {
        let nodes = suspect.nodes.filter { others.contains($0) }
        guard !nodes.isEmpty else { return next() }
        state = .listing(suspect.range, nodes)
        return .list(suspect.range, rowsMax: Self.listedRowsMax, on: [reference] + nodes)
    }

    private mutating func cutNext() -> Action {
        guard !isAtEnd, !others.isEmpty else {
            state = .finished
            return .finished
        }
        state = .cutting
        return .cut(KeyRange(after: cursor), row: size.rows, on: reference)
    }

    private mutating func giveUp() -> Action {
        for node in findings.keys { findings[node]?.isCut = true }
        state = .finished
        return .finished
    }
}
