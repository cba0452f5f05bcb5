import BinlogFormat
import ClusterModel

/// Takes the master's events as they come, cut anywhere, and says what the journal is to do with them.
///
/// A large event is handed on piece by piece: nobody holds it, nor is held up by it. Its transaction counts as whole only once its last byte came and its
/// checksum is right.
struct EventIntake: Sendable {
    private let checksum: Checksum
    private var groups = GroupTracker()
    /// The last whole transaction.
    private var last = Position.start
    /// Of an event of which too little came to judge it.
    private var beginning: [UInt8] = []
    /// An event that was judged and is not all there yet, and the transaction that is whole with it.
    private var underWay: (sum: EventSum, ends: GTID?)?

    init(_ checksum: @escaping Checksum) { self.checksum = checksum }

    /// What comes next follows on `position`.
    mutating func begin(after position: Position) {
        (last, beginning, underWay) = (position, [], nil)
        groups.reset()
    }

    /// Takes the next bytes. Unless `isMore`, they begin with an event, and an earlier event that was not whole is dropped. When it throws, what `actions` holds by then is still to be done.
    mutating func take(_ bytes: [UInt8], isMore: Bool, _ actions: inout [SlaveLink.Action]) throws(LinkRefusal) {
        if !isMore, underWay != nil || !beginning.isEmpty {
            (beginning, underWay) = ([], nil)
            groups.reset()
            actions.append(.dropOpenGroup)
        }
        let events = beginning.isEmpty ? bytes : beginning + bytes
        beginning = []
        var walk = Walk()
        while walk.end < events.count, try step(events, &walk, &actions) {}
        let end = walk.end
        flush(events, &walk, &actions)
        if end < events.count { beginning = Array(events[end...]) }
    }

    /// Where a walk over the bytes is: what is already judged but not yet handed on.
    private struct Walk {
        var start = 0
        var end = 0
        var wholeEnd: Int?
        var through: GTID?
    }

    /// False where more must come first.
    private mutating func step(_ events: [UInt8], _ walk: inout Walk, _ actions: inout [SlaveLink.Action]) throws(LinkRefusal) -> Bool {
        if underWay != nil {
            try goOn(events, &walk)
            return true
        }
        let at = walk.end
        guard let (header, bytes, step) = try judge(events, at) else { return false }
        let isWhole = bytes == header.eventBytes
        switch step {
        case .success(.groupBegan(let gtid)) where isWhole:
            try accept(gtid)
            // Transactions of one writer only: the journal's history grows by the last of what it is given.
            if let through = walk.through, through.server != gtid.server { flush(events, &walk, &actions) }
            walk.end = at + bytes
        case .success(.groupContinued):
            walk.end = at + bytes
            if !isWhole { begin(header, events[at...], ends: nil) }
        case .success(.groupEnded(let gtid)):
            walk.end = at + bytes
            if isWhole { ended(gtid, &walk) } else { begin(header, events[at...], ends: gtid) }
        case .success(.formatDescription) where isWhole:
            flush(events, &walk, &actions)
            actions.append(.format(try format(events, at, header)))
            walk.end = at + bytes
            walk.start = walk.end
        case .success(.ignored) where isWhole:
            flush(events, &walk, &actions)
            walk.end = at + bytes
            walk.start = walk.end
        case .success(.groupBegan), .success(.formatDescription), .success(.ignored):
            throw LinkRefusal(.badStream, BinlogError.tooLarge(bytes: header.eventBytes).description)
        case .failure(.groupInterrupted):
            // The master's database died while it wrote this transaction. The event at hand is judged again, between groups.
            flush(events, &walk, &actions)
            actions.append(.dropOpenGroup)
        case .failure(let error):
            throw LinkRefusal(.badStream, error.description)
        }
        return true
    }

    /// The event at hand, how much of it is there, and what it means; nil where too little of it is.
    private mutating func judge(_ events: [UInt8], _ at: Int) throws(LinkRefusal) -> (EventHeader, Int, Result<EventStep, BinlogError>)? {
        var groups = self.groups
        defer { self.groups = groups }
        return try events.withUnsafeBytes { bytes -> Result<(EventHeader, Int, Result<EventStep, BinlogError>)?, LinkRefusal> in
            let rest = UnsafeRawBufferPointer(rebasing: bytes[at...])
            guard let header = EventHeader(rest) else { return .success(nil) }
            guard header.eventBytes >= EventHeader.byteCount else { return .failure(LinkRefusal(.badStream, BinlogError.truncated.description)) }
            let event = UnsafeRawBufferPointer(rebasing: rest.prefix(header.eventBytes))
            let isWhole = event.count == header.eventBytes
            guard isWhole || event.count >= GroupTracker.headBytesMin else { return .success(nil) }
            guard !isWhole || header.type == .formatDescription || verifyChecksum(event: event, checksum) else {
                return .success((header, event.count, .failure(.badChecksum)))
            }
            return .success((header, event.count, Result { () throws(BinlogError) in try groups.received(event) }))
        }.get()
    }

    private mutating func begin(_ header: EventHeader, _ piece: ArraySlice<UInt8>, ends: GTID?) {
        var sum = EventSum(eventBytes: header.eventBytes)
        piece.withUnsafeBytes { sum.take($0, checksum) }
        underWay = (sum, ends)
    }

    private mutating func goOn(_ events: [UInt8], _ walk: inout Walk) throws(LinkRefusal) {
        guard var sum = underWay?.sum else { return }
        let ends = underWay?.ends
        let piece = events[walk.end...].prefix(sum.left)
        piece.withUnsafeBytes { sum.take($0, checksum) }
        walk.end = piece.endIndex
        underWay = sum.left > 0 ? (sum, ends) : nil
        guard sum.left == 0 else { return }
        guard sum.isRight else { throw LinkRefusal(.badStream, BinlogError.badChecksum.description) }
        if let ends { ended(ends, &walk) }
    }

    private mutating func ended(_ gtid: GTID, _ walk: inout Walk) {
        last = Position(gtid)
        walk.wholeEnd = walk.end
        walk.through = gtid
    }

    private func accept(_ gtid: GTID) throws(LinkRefusal) {
        guard gtid.domain == 0 else {
            throw LinkRefusal(.badStream, "transaction \(gtid) is not of domain 0: the master's database must keep gtid_domain_id=0")
        }
        guard gtid.sequence > last.sequence else {
            throw LinkRefusal(.badStream, "transaction \(gtid) came after \(last): the master's binlog goes backwards")
        }
        // Lost on the way it comes over the next link; missing in the binlog, that is what the master says then.
        guard last.isFollowed(by: gtid) else { throw LinkRefusal(.badStream, BinlogError.gap(gtid, after: last).description) }
    }

    private func format(_ events: [UInt8], _ at: Int, _ header: EventHeader) throws(LinkRefusal) -> FormatDescription {
        let result = events.withUnsafeBytes { bytes in
            Result { () throws(BinlogError) in
                try FormatDescription(event: UnsafeRawBufferPointer(rebasing: bytes[at..<(at + header.eventBytes)]), checksum: checksum)
            }
        }
        switch result {
        case .success(let format): return format
        case .failure(let error): throw LinkRefusal(.badStream, error.description)
        }
    }

    private func flush(_ events: [UInt8], _ walk: inout Walk, _ actions: inout [SlaveLink.Action]) {
        if walk.end > walk.start {
            let whole = walk.start == 0 && walk.end == events.count
            let bytes = whole ? events : Array(events[walk.start..<walk.end])
            actions.append(.append(bytes, through: walk.through, wholeBytes: walk.wholeEnd.map { $0 - walk.start } ?? 0))
        }
        walk.start = walk.end
        walk.wholeEnd = nil
        walk.through = nil
    }
}
