import ClusterModel
import Consensus

extension SimulatedCluster {
    func faultCame() {
        guard !isCalm else { return }
        put(.fault, inUs: random.number(in: weather.faultGapUs))
        let node: SimulatedNode = nodes[random.number(in: 0..<nodes.count)]
        let victim: SimulatedNode = chance(40) ? leader ?? node : node
        let faults: [(weight: Int, strike: () -> Void)] = [
            (weather.crashWeight, victim.crash),
            (weather.pauseWeight, { victim.pause(forUs: self.random.number(in: 50_000..<1_000_000)) }),
            (weather.suspendWeight, { self.suspend(victim) }),
            (weather.partitionWeight, partition),
            (weather.clockWeight, node.changeClock),
            (weather.linkWeight, breakSomeLink),
            (weather.handOverWeight, { self.leader?.handOver() }),
            (weather.reconfigureWeight, changeMembers),
            (weather.rebuildWeight, { if node.isRunningSlave { node.snapshot.rebuild() } }),
            (weather.revertWeight, { self.nodes.first { $0.folder.isWitness && $0.isUp }?.copyOrRevertMachine() }),
            (gateway == nil ? 0 : weather.gatewayRestartWeight, { self.gateway?.restart() }),
        ]
        let sum: Int = faults.reduce(0) { $0 + $1.weight }
        guard sum > 0 else { return }
        var drawn: Int = random.number(in: 0..<sum)
        for (weight, strike) in faults {
            guard drawn >= weight else { return strike() }
            drawn -= weight
        }
    }

    private func breakSomeLink() {
        if let link = links.indices.suffix(8).randomElement(using: &random) { breakLink(link, noticeUs: 20_000) }
    }

    private func suspend(_ node: SimulatedNode) {
        if options.scenario == .gatewayReads, let gateway, !nodes[gateway.host].isSuspended {
            gateway.host = node.place
        }
        node.suspend(forUs: random.number(in: 50_000..<1_500_000))
    }

    /// The newest node that thinks it leads.
    var leader: SimulatedNode? {
        nodes.filter { $0.isUp && $0.election.isLeader }.max { $0.election.epoch < $1.election.epoch }
    }

    private func partition() {
        var places = Array(nodes.indices)
        places.shuffle(using: &random)
        let one = random.number(in: 0..<3) == 0 ? leader?.place : nil
        let ones = one.map { [$0] } ?? Array(places.prefix(random.number(in: 1..<places.count)))
        tell("partition: \(ones.map { nodes[$0].name }) from the rest")
        part(ones, from: nodes.indices.filter { !ones.contains($0) }, both: chance(60))
    }

    /// The faults end: all that was down or cut comes back.
    func calm() {
        tell("the faults end")
        weather.calm()
        for partition in partitions.indices { heal(partition) }
        if options.scenario == .manual, let leader, !leader.isManual {
            tell("\(leader.name) has failed permanently")
            leader.isWanted = false
            leader.crash()
        }
        loseNonVoters()
        for node in nodes { node.acks = usualAcks }
        for node in nodes { node.recover() }
    }

    /// A client writes, or reads, at a node that thinks it is the master.
    func clientCame() {
        put(.client, inUs: random.number(in: weather.clientGapUs))
        if options.scenario == .gatewayReads { gateway?.read() }
        let serving = nodes.filter { $0.isUp && $0.isServing }
        guard let node = serving.randomElement(using: &random) else { return }
        if let server = node.leading?.server, !node.isPaused { lock?.step(on: server) }
        if let forced, !isCalm, !(node.isOnForcedSide ? forced.hasClients.forced : forced.hasClients.other) { return }
        if chance(50) { node.put(.read, inUs: 0) }
        for _ in 0..<random.number(in: 1..<4) {
            nextValue += 1
            node.put(.write(value: nextValue), inUs: 0)
        }
    }
}
