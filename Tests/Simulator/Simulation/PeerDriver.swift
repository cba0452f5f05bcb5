import ClusterModel
import Consensus

/// What any two nodes say to each other.
extension SimulatedNode {
    func send(_ message: ElectionMessage, to id: NodeID) {
        if case .memberSet = message { send(.members(folder.list), to: id) } else { send(.election(message), to: id) }
    }

    func send(_ message: Datagram, to id: NodeID) {
        guard id != self.id, !side.excludes(id),
            let place = memberSet.member(id).flatMap(cluster.node)?.place ?? askers[id]
        else { return }
        send(message, at: place)
    }

    func send(_ message: Datagram, at place: Int) {
        cluster.sendDatagram(message, from: Sender(place: self.place, id: id, uuid: folder.uuid), to: place)
    }

    func received(_ message: Datagram, from sender: Sender) {
        // The newer list counts, whoever has it.
        if case .members(let list) = message {
            if let undone = folder.undone, list.split?.id == undone {
                return send(.undone(undone, folder.list), at: sender.place)
            }
            return list.memberSet.stamp < memberSet.stamp
                ? send(.members(folder.list), at: sender.place) : offered(list)
        }
        if case .claim(let claim, let list, let number) = message {
            return answer(claim, list, number: number, from: sender)
        }
        if case .verdict(let verdict, let epoch, let list, let number) = message {
            return carryOut(verdict, epoch, list, number: number, of: sender)
        }
        guard !side.excludes(sender.id) else {
            return message.isAsked ? send(.members(folder.list), at: sender.place) : ()
        }
        // One of the two does not know the other's list.
        guard !message.isAsked || folder.list.acceptsPeer(sender.id, uuid: sender.uuid, own: id) else {
            return send(.members(folder.list), at: sender.place)
        }
        if message.isAsked { askers[sender.id] = sender.place }
        switch message {
        case .election(let message): received(message, from: sender.id)
        case .members, .claim, .verdict: break
        case .undone(let promotion, let list):
            if promotion == side.split?.id, leading == nil { giveWay(to: sender, list, losesWrites: false) }
        case .yielded(let epoch):
            perform(
                epoch > election.epoch && election.isLeader
                    ? election.outbid(epoch, nowMs: nowMs) : election.observeEpoch(epoch, nowMs: nowMs)
            )
        case .leads(let epoch):
            send(folder.hasYielded ? .yielded(election.epoch) : .epoch(election.epoch), at: sender.place)
            if epoch >= election.epoch { perform(election.recordLeaderContact(sender.id, epoch: epoch, nowMs: nowMs)) }
        case .epochWanted: send(.epoch(election.epoch), at: sender.place)
        case .epoch(let epoch): perform(election.observeEpoch(epoch, nowMs: nowMs))
        case .record(let record):
            // Of a leader of this epoch, or a later one that has not been heard of yet.
            perform(
                election.recordLeaderContact(sender.id, epoch: record.epoch, nowMs: nowMs),
                then: .keep(record, sender)
            )
        case .recorded(let record): recorded(record)
        case .configuration(let message, let number): received(message, number: number, from: sender)
        }
    }

    private func received(_ message: ElectionMessage, from sender: NodeID) {
        guard let standing else { return }
        switch message {
        case .voteRequest(let request):
            let believed = VoterState(
                logEnd: .start,
                memberSet: memberSet,
                isElectable: standing.isElectable,
                trusted: standing.inSyncCandidates
            )
            let votes = cluster.breaks(.voteWithoutLogCheck) ? believed : standing
            perform(election.received(request, from: sender, nowMs: nowMs, standing: votes))
        case .voteReply(let reply): perform(election.received(reply, from: sender, nowMs: nowMs, standing: standing))
        case .timeoutNow where isAsynchronous: break
        case .timeoutNow(let epoch):
            perform(
                election.receiveTimeoutNow(
                    epoch,
                    from: sender,
                    nowMs: nowMs,
                    standing: self.standing(isAsked: true) ?? standing
                )
            )
        case .memberSet: break
        }
    }

    /// A witness's: on disk before its leader is answered.
    func keep(_ record: InSyncRecord, of leader: Sender) {
        guard record.epoch == election.epoch, folder.isWitness else {
            return send(.epoch(election.epoch), at: leader.place)
        }
        if record.isNewer(than: folder.inSync), !store({ $0.inSync = record }) { return }
        if let kept = folder.inSync { send(.recorded(kept), at: leader.place) }
    }
}
