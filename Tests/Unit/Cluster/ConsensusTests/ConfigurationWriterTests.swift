import ClusterModel
import Consensus
import Testing

/// The simulator runs the writer through failovers. These tests pin what an operator is told.
struct ConfigurationWriterTests {
    private let view = ConfigurationWriter.View(memberSet([1, 2, 3]), nowMs: 0)
    private let proposal = ConfigurationWriter.Proposal(id: 1, values: ["k": "new"])

    private func stamped(_ value: String, _ inEpoch: UInt64, _ version: Int) -> ClusterConfiguration {
        var document = ClusterConfiguration().setting(["k": value])
        document.stamp = ClusterConfiguration.Stamp(epoch: epoch(inEpoch), version: version)
        return document
    }

    /// The master of epoch 3, which has read node 2 and has replicated to it.
    private func ready(own: ClusterConfiguration, other: ClusterConfiguration) -> ConfigurationWriter {
        var writer = ConfigurationWriter(own: node(1), epoch: epoch(3), document: own)
        #expect(writer.advance(view) == [.read(node(2)), .read(node(3))])
        _ = writer.answered(by: node(3), copy: nil, view)
        _ = writer.answered(by: node(2), copy: other, view)
        _ = writer.storeEnded(succeeded: true, view)
        _ = writer.answered(by: node(2), copy: writer.document, view)
        return writer
    }

    private func checked(_ verdicts: [ConfigurationWriter.Verdict]) -> (
        ConfigurationWriter, [ConfigurationWriter.Action]
    ) {
        var writer = ready(own: stamped("old", 1, 1), other: stamped("old", 1, 1))
        _ = writer.propose(proposal, view)
        let actions = zip(1..., verdicts).flatMap { writer.checked(by: node($0), proposal: 1, $1, view) }
        return (writer, actions)
    }

    @Test func `a new master builds on the copy of the latest epoch, and merges those of release 0_3_0`() {
        let writer = ready(own: stamped("own", 1, 9), other: stamped("other", 2, 2))
        #expect(writer.document.values == ["k": "other"] && writer.document.stamp.epoch == epoch(3))
        let merged = ready(
            own: ClusterConfiguration().setting(["a": "1"]),
            other: ClusterConfiguration().setting(["b": "2"])
        )
        #expect(merged.document.values == ["a": "1", "b": "2"])
    }

    @Test func `a change that is refused or lacks a majority is stored nowhere`() {
        #expect(checked([.accepts, .accepts, .refuses]).1 == [.answer(proposal: 1, .refused(by: node(3)))])
        #expect(checked([.accepts, .abstains, .abstains]).1 == [.answer(proposal: 1, .noQuorum)])
        var (writer, _) = checked([.accepts, .accepts, .abstains])
        #expect(
            writer.storeEnded(succeeded: false, view) == [.answer(proposal: 1, .notStoredLocally)]
                && writer.document["k"] == "old"
        )
    }

    @Test func `a stored change succeeds on a majority, and is otherwise unknown`() {
        var (writer, _) = checked([.accepts, .accepts, .abstains])
        let sent = writer.storeEnded(succeeded: true, view)
        #expect(sent == [.send(node(2), writer.document)] && !writer.isOnQuorum(of: memberSet([1, 2, 3])))
        var late = writer
        var deposed = writer
        #expect(
            late.advance(.init(memberSet([1, 2, 3]), nowMs: ConfigurationWriter.timeoutMs)).first
                == .answer(proposal: 1, .unknown)
        )
        #expect(deposed.resign() == [.answer(proposal: 1, .unknown)])
        #expect(
            writer.answered(by: node(2), copy: writer.document, view) == [.answer(proposal: 1, .stored(revision: 2))]
        )
    }
}
