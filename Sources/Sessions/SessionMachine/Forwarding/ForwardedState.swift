package import ClusterModel
import StatementGate

/// The state that a slave's session has on the master, and the settings that any new connection of the session must replay.
package struct ForwardedState {
    private static let settingCountMax = 256

    /// The session's SET statements, in the order in which they ran.
    var setStatements: [[UInt8]] = []
    /// Whether the session switched autocommit off in a statement of its own, which can be replayed between transactions.
    var isAutocommitOff = false
    package internal(set) var lastWritePosition = Position.start
    /// The kinds of state that the session has on the master, as reported with the master's last reply.
    package internal(set) var pins: PinReasons = []
    /// The lexical mode that the master reported with its last reply.
    var lexicalMode: LexicalMode?
    var preparedStatements = PreparedStatements()
    /// Whether the session has set a variable or a database on the master only.
    var hasMasterOnlySettings = false
    /// Whether the open transaction may have changed data.
    var hasWritten = false
    /// Whether state was lost with the connection and no reply has reported that yet.
    var isLossUnreported = false

    /// Whether reads must go to the master too, because only the master has the session's state.
    var isPinnedToMaster: Bool { isLossUnreported || isAutocommitOff || !masterOnlyPins.isEmpty }
    /// The state that exists on the master only. `.lastValues` is left out, because it affects only the statements that read those values.
    var masterOnlyPins: PinReasons { pins.subtracting([.variables, .lastValues]).union(hasMasterOnlySettings ? .variables : []) }
    /// Whether closing the connection would lose state that cannot be replayed.
    var hasUnreplayableState: Bool { !masterOnlyPins.isEmpty && !(isAutocommitOff && masterOnlyPins == .autocommitOff) }
    /// Whether the master may have an insert ID, a sequence value or a GTID of this session.
    var mayHaveLastValues: Bool { lastWritePosition > .start || pins.contains(.lastValues) }
    var canRecordSetting: Bool { setStatements.count < Self.settingCountMax }

    mutating func connectionClosed() {
        (pins, lexicalMode, preparedStatements, hasMasterOnlySettings, hasWritten) = ([], nil, PreparedStatements(), false, false)
    }
}
