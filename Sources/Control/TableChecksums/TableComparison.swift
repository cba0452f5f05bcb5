package import ClusterModel

/// Compares one table across several nodes in chunks by key, and bisects each differing chunk until the rows can be
/// identified.
///
///     findingChunkEnd ──► checksumming ──same──► findingChunkEnd …
///                              └──differs──► bisecting ──► checkingHalf …
///                                               └──► listing ──► the next differing range or chunk
///
/// The caller performs each returned `Action` and passes its result to the matching `receive…` method, which returns
/// the next action.
package struct TableComparison: Sendable {
    package enum Action: Equatable, Sendable {
        /// Fetch the key of the given row of the range from the given node.
        case findBoundary(KeyRange, row: Int, on: NodeID)
        case checksum(KeyRange, on: [NodeID])
        case listRows(KeyRange, rowsMax: Int, on: [NodeID])
        case finished
    }

    /// A differing range with more rows than this is bisected. A smaller one is compared row by row.
    package static let bisectAboveRows = 100
    /// The maximum number of row digests that a node returns for one range. It leaves room for a node that has more
    /// rows there than expected.
    package static let listedRowsMax = 400
    /// The search stops after this many ranges of one table were compared row by row, because it is evident by then
    /// that the table differs.
    package static let listingsMax = 50

    private enum State: Equatable {
        case findingChunkEnd
        case checksumming(KeyRange, isLast: Bool)
        case bisecting(DifferingRange)
        /// Waiting for the checksums of one half of a differing range.
        case checkingHalf(KeyRange, [NodeID])
        case listing(KeyRange, [NodeID])
        case finished
    }

    /// A range whose checksum on `nodes` differs from the reference node's. `rows` is the highest row count of any node
    /// in the range.
    private struct DifferingRange: Equatable {
        let range: KeyRange
        let nodes: [NodeID]
        let rows: Int
        let nodeWithMostRows: NodeID
    }

    private enum PendingStep: Equatable {
        case checkHalf(KeyRange, [NodeID])
        case narrow(DifferingRange)
    }

    private let referenceNode: NodeID
    private let isKeyed: Bool
    private var comparedNodes: [NodeID]
    private var state = State.findingChunkEnd
    private var pendingSteps: [PendingStep] = []
    private var lastChunkEndKey: Key?
    private var isAtEnd = false
    private var listingCount = 0
    /// The size of the next chunk.
    package var chunkSize: ChunkSize
    /// The number of the reference node's rows compared so far.
    package private(set) var rowsCompared = 0
    package private(set) var differencesByNode: [NodeID: RowDifferences] = [:]

    /// - Parameter reference: the node that the `others` are compared with.
    package init(reference: NodeID, others: [NodeID], isKeyed: Bool, size: ChunkSize = ChunkSize()) {
        self.referenceNode = reference
        self.comparedNodes = others
        self.isKeyed = isKeyed
        self.chunkSize = size
    }

    package mutating func firstAction() -> Action {
        guard isKeyed else {
            isAtEnd = true
            state = .checksumming(.all, isLast: true)
            return .checksum(.all, on: [referenceNode] + comparedNodes)
        }
        return beginNextChunk()
    }

    /// Drops a node from the comparison. The outstanding action completes without its response.
    package mutating func dropNode(_ node: NodeID) { comparedNodes.removeAll { $0 == node } }

    package mutating func receiveBoundary(at key: Key?) -> Action {
        switch state {
        case .findingChunkEnd:
            isAtEnd = key == nil
            let range = KeyRange(after: lastChunkEndKey, through: key)
            lastChunkEndKey = key
            state = .checksumming(range, isLast: isAtEnd)
            return .checksum(range, on: [referenceNode] + comparedNodes)
        case .bisecting(let suspect):
            // Compare the range row by row if the boundary key does not split it.
            guard let key, key != suspect.range.inclusiveEnd else { return beginListing(suspect) }
            pendingSteps.append(.checkHalf(KeyRange(after: key, through: suspect.range.inclusiveEnd), suspect.nodes))
            pendingSteps.append(.checkHalf(KeyRange(after: suspect.range.exclusiveStart, through: key), suspect.nodes))
            return nextAction()
        case .checksumming, .checkingHalf, .listing, .finished:
            preconditionFailure("receiveBoundary follows a cut action")
        }
    }

    package mutating func receiveChecksums(_ sums: [NodeID: RangeChecksum]) -> Action {
        switch state {
        case .checksumming(let range, _):
            rowsCompared += sums[referenceNode]?.rowCount ?? 0
            compareSums(range, comparedNodes, sums)
            return nextAction()
        case .checkingHalf(let range, let nodes):
            compareSums(range, nodes, sums)
            return nextAction()
        case .findingChunkEnd, .bisecting, .listing, .finished:
            preconditionFailure("receiveChecksums follows a sum action")
        }
    }

    package mutating func receiveRowDigests(_ rows: [NodeID: [RowDigest]]) -> Action {
        guard case .listing(_, let nodes) = state else {
            preconditionFailure("receiveRowDigests follows a list action")
        }
        listingCount += 1
        for node in nodes {
            guard let wanted = rows[referenceNode], let here = rows[node] else { continue }
            differencesByNode[node, default: RowDifferences()].compare(wanted, here)
            if max(wanted.count, here.count) >= Self.listedRowsMax {
                differencesByNode[node]?.isSearchIncomplete = true
            }
        }
        guard listingCount < Self.listingsMax else { return stopSearch() }
        return nextAction()
    }

    // MARK: Steps

    private mutating func compareSums(_ range: KeyRange, _ nodes: [NodeID], _ sums: [NodeID: RangeChecksum]) {
        guard let wanted = sums[referenceNode] else { return }
        let differing = nodes.filter { node in sums[node].map { $0 != wanted } ?? false }
        guard !differing.isEmpty else { return }
        guard isKeyed else {
            for node in differing {
                differencesByNode[node, default: RowDifferences()].keylessRowCounts = (
                    sums[node]?.rowCount ?? 0, wanted.rowCount
                )
            }
            return
        }
        var fullest = referenceNode
        var rows = wanted.rowCount
        for node in differing {
            guard let rowCount = sums[node]?.rowCount, rowCount > rows else { continue }
            fullest = node
            rows = rowCount
        }
        pendingSteps.append(
            .narrow(DifferingRange(range: range, nodes: differing, rows: rows, nodeWithMostRows: fullest))
        )
    }

    private mutating func nextAction() -> Action {
        guard let step = pendingSteps.popLast() else { return beginNextChunk() }
        switch step {
        case .checkHalf(let range, let nodes):
            let nodes = nodes.filter { comparedNodes.contains($0) }
            guard !nodes.isEmpty else { return nextAction() }
            state = .checkingHalf(range, nodes)
            return .checksum(range, on: [referenceNode] + nodes)
        case .narrow(let suspect):
            guard suspect.rows > Self.bisectAboveRows,
                suspect.nodeWithMostRows == referenceNode || comparedNodes.contains(suspect.nodeWithMostRows)
            else { return beginListing(suspect) }
            state = .bisecting(suspect)
            return .findBoundary(suspect.range, row: suspect.rows / 2, on: suspect.nodeWithMostRows)
        }
    }

    private mutating func beginListing(_ suspect: DifferingRange) -> Action {
        let nodes = suspect.nodes.filter { comparedNodes.contains($0) }
        guard !nodes.isEmpty else { return nextAction() }
        state = .listing(suspect.range, nodes)
        return .listRows(suspect.range, rowsMax: Self.listedRowsMax, on: [referenceNode] + nodes)
    }

    private mutating func beginNextChunk() -> Action {
        guard !isAtEnd, !comparedNodes.isEmpty else {
            state = .finished
            return .finished
        }
        state = .findingChunkEnd
        return .findBoundary(KeyRange(after: lastChunkEndKey), row: chunkSize.rows, on: referenceNode)
    }

    private mutating func stopSearch() -> Action {
        for node in differencesByNode.keys { differencesByNode[node]?.isSearchIncomplete = true }
        state = .finished
        return .finished
    }
}
