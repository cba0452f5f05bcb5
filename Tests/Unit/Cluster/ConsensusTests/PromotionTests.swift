import ClusterModel
import Consensus
import Testing

/// Node 2 is told to be master; its log ends at 1-10.
@Suite struct PromotionTests {
    private func standing(_ sequence: UInt64 = 10, acknowledged: LogEnd = .start, isElectable: Bool = true)
        -> VoterState
    {
        VoterState(logEnd: end(sequence), acknowledged: acknowledged, memberSet: four, isElectable: isElectable)
    }

    private let four = memberSet([1, 2, 3, 4])
    private func end(_ sequence: UInt64) -> LogEnd { LogEnd(at(1, 1, sequence)) }

    private func answer(
        _ number: UInt32,
        _ sequence: UInt64? = 10,
        leads: Bool = false,
        follows: Bool = false,
        acknowledged: LogEnd? = nil
    )
        -> PeerStatus
    {
        PeerStatus(
            id: node(number),
            epoch: epoch(1),
            leads: leads,
            follows: follows,
            logEnd: sequence.map(end),
            acknowledged: acknowledged
        )
    }

    private func promotion(_ answers: [PeerStatus], _ own: VoterState? = nil, copies: Int = 3, isForced: Bool = false)
        -> Promotion
    {
        four.decidePromotion(
            of: node(2),
            own ?? standing(),
            epoch: epoch(1),
            answers,
            copies: copies,
            isForced: isForced
        )
    }

    @Test func `with a majority within reach it stands for election`() {
        #expect(promotion([answer(3), answer(4)]) == .campaign)
        // They vote for nobody who has less: that is the election's to see.
        #expect(promotion([answer(3, follows: true), answer(4, follows: true)]) == .campaign)
    }

    @Test func `without a majority it leads where two nodes must have all that three hold`() {
        #expect(promotion([answer(3)]) == .leadWithoutMajority(reached: [node(2), node(3)], isSafe: true))
        #expect(promotion([answer(3)], copies: 2) == .refused(.tooFewReachable(reached: 2)))
        #expect(promotion([]) == .refused(.tooFewReachable(reached: 1)))
    }

    @Test func `a node that follows a master may acknowledge more at any moment, so it proves nothing`() {
        #expect(promotion([answer(3, follows: true)]) == .refused(.tooFewReachable(reached: 2)))
        #expect(
            promotion([answer(3, follows: true)], isForced: true)
                == .leadWithoutMajority(reached: [node(2), node(3)], isSafe: false)
        )
    }

    @Test func `a master within reach, and a node with more, are named`() {
        #expect(promotion([answer(3, leads: true)], isForced: true) == .refused(.masterExists(by: node(3))))
        #expect(promotion([answer(3, 11)], isForced: true) == .refused(.logBehind(node(3), end(11))))
    }

    @Test func `a log that lost its end leads by force alone`() {
        let short = standing(acknowledged: end(12))
        #expect(promotion([answer(3)], short) == .refused(.acknowledgedWriteMissing))
        #expect(
            promotion([answer(3)], short, isForced: true)
                == .leadWithoutMajority(reached: [node(2), node(3)], isSafe: false)
        )
        #expect(
            promotion([answer(3), answer(4)], short, isForced: true)
                == .leadWithoutMajority(reached: [node(2), node(3), node(4)], isSafe: false)
        )
        // Another one's loss counts as well.
        #expect(promotion([answer(3, 9, acknowledged: end(12)), answer(4)]) == .refused(.acknowledgedWriteMissing))
    }

    @Test func `who can't serve, or has no log yet, is not made master by force either`() {
        #expect(
            promotion([answer(3), answer(4)], standing(isElectable: false), isForced: true) == .refused(.notEligible)
        )
        #expect(
            four.decidePromotion(of: node(2), nil, epoch: epoch(1), [], copies: 3, isForced: true)
                == .refused(.notEligible)
        )
    }
}
