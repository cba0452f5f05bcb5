/// Expressions that give the same result on every series of MariaDB.
package enum ServerSQL {
    /// MariaDB 12 prints `read_only` as a word.
    package static let isWritable: String = "(CONCAT(@@GLOBAL.read_only) IN ('0', 'OFF'))"

    /// A condition on `information_schema.TRIGGERS`. From MariaDB 12 on, a trigger can have several events.
    package static func triggerFires(on event: String) -> String { "FIND_IN_SET('\(event)', EVENT_MANIPULATION)" }
}
