import ClusterModel

/// Decides when the master writes a `Mark`: soon after the last write, and then ever less often.
struct MarkSchedule {
    static let intervalSecondsMax: Int = 60
    private static let intervalSecondsMin: Int = 2

    private var quietSeconds: Int = intervalSecondsMin
    private var lastWrite: Moment?

    /// Call this for each flush, and write a mark if it returns true.
    mutating func isDue(at time: Moment, lastMark: Moment, hasWritten: Bool, isAwaited: Bool, format: Repository.Format)
        -> Bool
    {
        if hasWritten { lastWrite = time }
        if hasWritten || isAwaited { quietSeconds = Self.intervalSecondsMin }
        // Segments of format 1 do not say up to when they are complete, and its slaves take a minute for a stall.
        let longest: Int = format == .first ? Self.intervalSecondsMin : Self.intervalSecondsMax
        // The clock may have been set back.
        let sinceMark: Int = abs(time.seconds - lastMark.seconds)
        if isAwaited || sinceMark >= longest { return true }
        let sinceWrite: Int = lastWrite.map { abs(time.seconds - $0.seconds) } ?? .max
        guard min(sinceMark, sinceWrite) >= quietSeconds else { return false }
        quietSeconds = min(2 * quietSeconds, longest)
        return true
    }
}
