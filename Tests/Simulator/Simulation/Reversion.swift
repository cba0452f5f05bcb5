import ClusterModel
import Consensus

/// A witness whose machine has returned to an earlier copy. The manual tells the operator to start it only while the
/// others have a master, so it stays out of elections until it has followed one for a while.
struct Reversion {
    /// The latest epoch at the time.
    let epoch: Epoch
    /// The link to a serving master that it had at the operator's last look.
    var link: Int?
}

extension SimulatedNode {
    /// Copies the witness's machine, or reverts it to that copy.
    func copyOrRevertMachine() {
        guard let copy = machineCopy else { return machineCopy = memberSet.member(id) == nil ? nil : folder }
        guard isUp, !isRemoved, cluster.leader?.isServing == true, copy.inSync != folder.inSync else { return }
        tell("is reverted")
        crash()
        folder = copy
        reversion = Reversion(epoch: cluster.nodes.map(\.election.epoch).max() ?? .first)
        cluster.outcome.reversions += 1
    }

    func reviewReversion() {
        guard let reversion else { return }
        let master: SimulatedNode? = following.link.map { cluster.nodes[cluster.links[$0].leader] }
        let hasRecorded: Bool = master?.isServing == true && master?.leading?.inSync?.recorded != nil
        guard isUp, !isPaused, following.isMatched, election.epoch >= reversion.epoch, hasRecorded,
            master?.isPaused == false
        else {
            self.reversion?.link = nil
            return
        }
        if reversion.link == following.link { self.reversion = nil } else { self.reversion?.link = following.link }
    }
}
