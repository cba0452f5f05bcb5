import StatementGate

/// All that a session had before its transaction began.
package struct SessionCheckpoint: Equatable {
    let settings: SessionSettings
    let isAutocommitOff: Bool
    let database: [UInt8]?
    var lastInsertID: UInt64
    let lexicalMode: LexicalMode
}
