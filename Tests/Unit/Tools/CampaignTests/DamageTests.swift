import Testing

@testable import CampaignCore

@Suite struct DamageTests {
    private let file = Array("a file with some words in it".utf8) + [UInt8](repeating: 0, count: 100)

    @Test func `a damaged file is never what it was, and what was not written yet stays empty`() {
        for variant in 0..<10_000 {
            let damage = Damage(variant)
            let left = damage.happen(to: file)
            #expect(left != file)
            switch damage.manner {
            case .gone: #expect(left == nil)
            case .tailCut: #expect(left.map { file.starts(with: $0) && $0.count < 28 } ?? false)
            case .bitFlipped:
                let changed = zip(file, left ?? []).enumerated().filter { $1.0 != $1.1 }
                #expect(left?.count == file.count && changed.count == 1 && changed[0].offset < 28)
                #expect(changed.allSatisfy { ($1.0 ^ $1.1).nonzeroBitCount == 1 })
            }
        }
    }

    @Test func `what a node can't guess has a way out that an operator goes`() {
        let ways = Dictionary((0..<100).map { (Damage($0).place, Damage($0).wayOut) }) { first, _ in first }
        #expect(ways == [.journal: .none, .mark: .none, .members: .copyFromAnother, .state: .joinAnew])
    }

    @Test func `others wait for a large row only where no link is faster`() {
        let link = SlowLink(8)
        #expect((link.bytesPerSecond, link.rowBytes) == (1_000_000, 6_000_000))
        #expect(link.silenceMsMax(onAllLinks: false) == 5_000)
        #expect(link.silenceMsMax(onAllLinks: true) == 17_000)
    }
}
