package import ClusterModel
package import Consensus

extension [ElectionReply] {
    package var peerStatus: PeerStatus? {
        lazy.compactMap { if case .peerStatus(let standing) = $0 { standing } else { nil } }.first
    }
    package var memberList: String? {
        lazy.compactMap { if case .memberList(let text) = $0 { text } else { nil } }.first
    }
    package var epoch: Epoch? { lazy.compactMap { if case .epoch(let epoch) = $0 { epoch } else { nil } }.first }
    package var side: (hasYielded: Bool, undone: WriterID?)? {
        lazy.compactMap { if case .side(let hasYielded, let undone) = $0 { (hasYielded, undone) } else { nil } }.first
    }
    package var verdict: (verdict: SplitVerdict, history: LogHistory)? {
        lazy.compactMap { if case .verdict(let verdict, let history) = $0 { (verdict, history) } else { nil } }.first
    }
    package var inSyncRecord: InSyncRecord? {
        lazy.compactMap { if case .inSyncRecord(let record) = $0 { record } else { nil } }.first
    }
}
