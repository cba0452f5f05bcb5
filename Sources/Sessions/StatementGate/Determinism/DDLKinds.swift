/// Kinds of statement that replicate as SQL text, so that slaves re-execute them. They are grouped by the settings that
/// can affect the result.
@usableFromInline package struct DDLKinds: OptionSet, Hashable, Sendable {
    @usableFromInline package let rawValue: UInt16

    @inlinable package init(rawValue: UInt16) { self.rawValue = rawValue }

    /// CREATE TABLE or SEQUENCE that uses the session's default engine.
    package static let createWithoutEngine = DDLKinds(rawValue: 1 << 0)
    /// CREATE TABLE or SEQUENCE with ENGINE.
    package static let createWithEngine = DDLKinds(rawValue: 1 << 1)
    /// CREATE TABLE … SELECT, for which the server generates the logged table definition.
    package static let createFromQuery = DDLKinds(rawValue: 1 << 2)
    /// ALTER TABLE, CREATE and DROP INDEX, OPTIMIZE, REPAIR.
    package static let alter = DDLKinds(rawValue: 1 << 3)
    /// ANALYZE TABLE
    package static let analyze = DDLKinds(rawValue: 1 << 4)
    /// Account and role statements.
    package static let accounts = DDLKinds(rawValue: 1 << 5)
    /// CALL, or dynamic SQL whose text is not known in advance. Either may contain any of the other kinds.
    package static let callOrDynamicSQL = DDLKinds(rawValue: 1 << 6)

    /// A routine, trigger or event, which stores the sql_mode that it was created under.
    package static let storedProgram = DDLKinds(rawValue: 1 << 7)

    /// A stored program whose body contains CREATE TABLE … SELECT.
    package static let storedCreateFromQuery = DDLKinds(rawValue: 1 << 8)

    /// DDL that sets its own sql_mode, either to a non-literal or to a mode under which the server omits parts of the
    /// DDL from the binlog.
    package static let lossySQLMode = DDLKinds(rawValue: 1 << 9)

    static let create: DDLKinds = [createWithoutEngine, createWithEngine, createFromQuery]
}
