import CampaignCore
import ClusterHarness

/// An operator's mistake: a node that is merely cut off is made master by force, while the others go on. Nothing that
/// these acknowledge may go for it.
struct CutOff {
    let cluster: Cluster

    /// What was wrong; nil: nothing. To be run without load: what clients are told by the cut-off node is lost, as it
    /// says.
    func run() throws(Failure) -> Violation? {
        for wantsMaster in [false, true] { if let violation = try run(onMaster: wantsMaster) { return violation } }
        return nil
    }

    private func run(onMaster: Bool) throws(Failure) -> Violation? {
        guard let old = cluster.master, let cutOff = cluster.nodes.first(where: { ($0 === old) == onMaster }) else {
            return Violation(.notRecovered, nil, "no master before a node was cut off")
        }
        guard old.ask("CREATE OR REPLACE TABLE campaign.apart (v INT PRIMARY KEY)") != nil else {
            return Violation(.notRecovered, nil, "no table could be made before a node was cut off")
        }
        try cluster.network.cutOut(cutOff.number)
        try cluster.network.cutIn(cutOff.number)
        let others = cluster.nodes.filter { $0 !== cutOff }
        var told = 0
        let noMaster = try wait(milliseconds: 30_000) {
            guard let master = others.first(where: { $0.standing?.isMaster ?? false }) else {
                return "none of the others is master"
            }
            return master.ask("INSERT INTO campaign.apart VALUES (0)") == nil
                ? "the others' master takes no write" : nil
        }
        if let noMaster { return Violation(.notRecovered, nil, "with node \(cutOff.number) cut off: \(noMaster)") }
        if let refusal = try wait(
            milliseconds: 30_000,
            until: { cutOff.ask(".promote force", secondsMax: 30) == nil ? "refused" : nil }
        ) {
            return Violation(.notRecovered, nil, "node \(cutOff.number), cut off: .promote force was \(refusal)")
        }
        for value in 1...50 {
            if others.contains(where: {
                $0.standing?.isMaster ?? false && $0.ask("INSERT INTO campaign.apart VALUES (\(value))") != nil
            }) {
                told += 1
            }
            // More than the others, so that its log is the longer one.
            for more in 0..<3 { _ = cutOff.ask("INSERT INTO campaign.apart VALUES (\(1000 * (more + 1) + value))") }
        }
        try cluster.network.heal()
        let silence = try wait(milliseconds: 60_000) {
            cutOff.health?.contains("were cut off") == true ? nil : cutOff.health ?? "no answer"
        }
        if let silence {
            return Violation(
                .notRecovered,
                nil,
                "node \(cutOff.number) does not report that its writes were cut off: \(silence)"
            )
        }
        _ = cutOff.ask(".acknowledge", secondsMax: 10)
        if let trouble = try wait(milliseconds: 60_000, until: { cluster.trouble }) {
            return Violation(
                .notRecovered,
                nil,
                "60 s after node \(cutOff.number), made master by force while it was cut off, was back: \(trouble)"
            )
        }
        let members = try wait(milliseconds: 30_000) {
            let lists = Set(cluster.nodes.map { $0.statusField("members") ?? "-" })
            return lists.count == 1 ? nil : lists.sorted().joined(separator: "; ")
        }
        if let members { return Violation(.notRecovered, nil, "nodes go by different lists of members: \(members)") }
        for node in cluster.nodes {
            let count =
                node.ask("SELECT COUNT(*) FROM campaign.apart WHERE v BETWEEN 1 AND 50")?.rows.first?.first ?? nil
            guard count == "\(told)" else {
                return Violation(
                    .lost,
                    nil,
                    """
                    node \(cutOff.number) was made master by force while it was cut off: node \(node.number) has \
                    \(count ?? "-") of \(told) rows
                    """
                )
            }
        }
        say(
            """
            node \(cutOff.number), \(onMaster ? "the master" : "a slave"), made master by force while it was cut off: \
            gave way, \(told) writes of the others kept
            """
        )
        return nil
    }
}
