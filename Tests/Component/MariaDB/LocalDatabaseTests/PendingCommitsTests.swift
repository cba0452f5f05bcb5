import ClusterModel
import LocalDatabase
import Testing

@Suite struct PendingCommitsTests {
    private func at(_ sequence: Int) -> Position { Position(GTID(domain: 0, server: 1, sequence: UInt64(sequence))) }
    private func place(_ offset: Int, in file: String = "binlog.999999") -> BinlogCoordinates {
        BinlogCoordinates(file: Array(file.utf8), offset: UInt64(offset))
    }

    private func pending(_ sequences: ClosedRange<Int>) -> PendingCommits {
        var commits = PendingCommits()
        for sequence in sequences {
            commits.add(at(sequence), after: at(sequence - 1), endingAt: place(sequence * 100))
        }
        return commits
    }

    @Test func `a snapshot or a later commit confirms a transaction`() {
        var commits = pending(5...9)
        commits.remove(inSnapshotAt: place(10_000, in: "binlog.999998"))
        #expect(commits.visibleLimit == at(4))
        commits.remove(inSnapshotAt: place(600))
        #expect(commits.visibleLimit == at(6))
        commits.remove(upTo: at(8))
        #expect(commits.visibleLimit == at(8))
        commits.remove(inSnapshotAt: place(900))
        #expect(commits.visibleLimit == nil)
    }

    @Test func `a snapshot after a checkpoint or a rotation confirms only what does not wait`() {
        var commits = pending(5...9)
        commits.remove(inSnapshotAt: place(640))
        #expect(commits.visibleLimit == at(4))
        commits.remove(inSnapshotAt: place(640), notWaiting: at(8))
        #expect(commits.visibleLimit == at(6))
        commits.remove(inSnapshotAt: place(339, in: "binlog.1000000"), notWaiting: at(8))
        #expect(commits.visibleLimit == at(8))
    }

    @Test func `a full list confirms nothing early, and still follows steady writes`() {
        let last = PendingCommits.listedMax + 10
        var commits = pending(5...last)
        commits.remove(inSnapshotAt: place(50), notWaiting: at(last))
        commits.remove(inSnapshotAt: place((last - 2) * 100 + 40))
        #expect(commits.visibleLimit == at(4))
        commits.remove(inSnapshotAt: place((last - 1) * 100))
        #expect(commits.visibleLimit == at(last - 1))
        commits.remove(inSnapshotAt: place(last * 100))
        #expect(commits.visibleLimit == nil)
    }
}
