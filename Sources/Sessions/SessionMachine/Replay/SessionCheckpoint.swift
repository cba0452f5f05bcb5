import StatementGate

/// All that a session had before its transaction began.
package struct SessionCheckpoint: Equatable {
    /// A replay does not acquire these locks, so it needs them carried.
    let holdsNamedLocks: Bool
    var settings: SessionSettings
    let isAutocommitOff: Bool
    let database: [UInt8]?
    var lastInsertID: UInt64
    let lexicalMode: LexicalMode
}
