package import ClusterModel

/// Measures how long a master has served without a break. It must be updated several times per election timeout.
package struct Tenure: Sendable {
    private var current: (epoch: Epoch, sinceMs: Int, lastMs: Int)?
    private let gapMsMax: Int

    package init(electionTimeoutMs: Int) { gapMsMax = 2 * electionTimeoutMs }

    /// The master serves in this epoch, and is in contact with a majority.
    package mutating func served(in epoch: Epoch, nowMs: Int) {
        let sinceMs: Int = current?.epoch == epoch ? servedMs(nowMs: nowMs).map { nowMs - $0 } ?? nowMs : nowMs
        current = (epoch, sinceMs, nowMs)
    }

    /// The time since the last break, or nil during a break. A suspended process makes no updates, so its pause is a
    /// break too.
    package func servedMs(nowMs: Int) -> Int? {
        current.flatMap { nowMs - $0.lastMs <= gapMsMax ? nowMs - $0.sinceMs : nil }
    }
}
