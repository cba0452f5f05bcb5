import Consensus

/// The faults of a campaign, all chosen by its seed. Which node is the master when a fault comes is not in it.
package struct NemesisPlan: Sendable {
    package struct Options: Sendable {
        package var seed: UInt64
        package var rounds: Int
        /// Only some rounds, one of each main kind.
        package var isShort = false
        package var electionTimeoutMs = 1000
        /// Whether nodes choose a new master by themselves.
        package var failsOver = true
        /// What can't be done on this machine.
        package var impossible: Set<Fault.Kind> = []
        /// Names, or kinds; empty: all.
        package var only: [String] = []

        package init(seed: UInt64, rounds: Int) {
            self.seed = seed
            self.rounds = rounds
        }
    }

    private struct Card {
        let kind: Fault.Kind
        let target: Fault.Target
        init(_ kind: Fault.Kind, _ target: Fault.Target) {
            self.kind = kind
            self.target = target
        }
        var name: String { "\(kind.rawValue)/\(target.rawValue)" }
    }

    /// Every deck that is dealt has all of them, so no kind stays out for long.
    private static let deck: [Card] = [
        Card(.killNode, .master), Card(.killNode, .master), Card(.killNode, .slave),
        Card(.killDatabase, .master), Card(.killDatabase, .slave),
        Card(.killBoth, .master), Card(.killBoth, .slave), Card(.killMajority, .master),
        Card(.pause, .master), Card(.pause, .slave),
        Card(.hangDatabase, .master), Card(.hangDatabase, .slave),
        Card(.freeze, .master), Card(.freeze, .slave),
        Card(.partition, .master), Card(.partition, .slave),
        Card(.partitionOut, .master), Card(.partitionOut, .slave),
        Card(.partitionIn, .master), Card(.partitionIn, .slave),
        Card(.cutLinks, .master), Card(.cutLinks, .slave),
        Card(.slowLink, .master), Card(.slowLink, .slave),
        Card(.fullDisk, .master), Card(.fullDisk, .slave),
        Card(.damage, .slave), Card(.damage, .slave),
        Card(.clockJump, .master), Card(.clockJump, .slave),
        Card(.bulkChange, .master), Card(.bulkChange, .slave), Card(.blockedDDL, .master), Card(.slowSlaves, .master),
        Card(.founding, .beside), Card(.restartAll, .all),
        Card(.killGateway, .gateway), Card(.pauseGateway, .gateway), Card(.partitionGateway, .gateway),
        Card(.partitionGateway, .gateway),
    ]

    private static let shortDeck: [Card] = [
        Card(.killNode, .master), Card(.killDatabase, .slave), Card(.killBoth, .slave), Card(.pause, .master),
        Card(.hangDatabase, .master), Card(.partition, .master), Card(.damage, .slave), Card(.clockJump, .slave),
        Card(.restartAll, .all), Card(.partitionGateway, .gateway),
    ]

    package static var deckSize: Int { deck.count }
    package static var shortRounds: Int { shortDeck.count }

    /// The names that `only` may hold.
    package static var names: [String] { Fault.Kind.allCases.map(\.rawValue) + Set(deck.map(\.name)).sorted() }

    package let faults: [Fault]

    package init(_ options: Options) {
        var random = SplitMix64(seed: options.seed)
        let cards = (options.isShort ? Self.shortDeck : Self.deck).filter { card in
            !options.impossible.contains(card.kind)
                && (options.only.isEmpty || options.only.contains(card.name)
                    || options.only.contains(card.kind.rawValue))
        }
        var faults: [Fault] = []
        while faults.count < options.rounds, !cards.isEmpty {
            for card in cards.shuffled(using: &random).prefix(options.rounds - faults.count) {
                faults.append(Self.fault(card, options, &random))
            }
        }
        self.faults = faults
    }

    private static func fault(_ card: Card, _ options: Options, _ random: inout SplitMix64) -> Fault {
        let variant = Int.random(in: 0..<10_000, using: &random)
        let holdMs = Int.random(in: holds(card.kind, options), using: &random)
        let lasts = Bool.random(using: &random)
        let quietMs = Int.random(in: 300...(options.isShort ? 600 : 2000), using: &random)
        let fault = { (lasts: Bool) in
            Fault(
                kind: card.kind,
                target: card.target,
                variant: variant,
                holdMs: holdMs,
                lastsUntilFailover: lasts,
                quietMs: quietMs
            )
        }
        let mayLast = options.failsOver && fault(false).canOutlastFailover
        // A master that is of no use is to hand over each time.
        return fault(mayLast && (lasts || fault(false).masterLoss == .unfitness))
    }

    /// How many milliseconds it may last.
    private static func holds(_ kind: Fault.Kind, _ options: Options) -> ClosedRange<Int> {
        switch kind {
        case .killNode, .killBoth, .killMajority, .damage, .bulkChange, .blockedDDL, .slowSlaves:
            100...(options.isShort ? 2000 : 6000)
        case .killDatabase: 0...0
        // Longer than the timeout by far enough that its random part is over, too.
        case .pause, .partition, .partitionOut, .partitionIn:
            options.electionTimeoutMs * 3 / 2...options.electionTimeoutMs * (options.isShort ? 2 : 5)
        case .hangDatabase: options.isShort ? 1000...2000 : 3000...12_000
        case .freeze: 8000...25_000
        case .cutLinks: 20_000...30_000
        case .slowLink: 10_000...20_000
        case .fullDisk: 2000...10_000
        case .clockJump: options.isShort ? 1500...2500 : 2000...8000
        case .restartAll, .killGateway: 0...1500
        case .pauseGateway, .partitionGateway: options.isShort ? 1500...2500 : 500...14_000
        case .founding: 5000...20_000
        }
    }
}
