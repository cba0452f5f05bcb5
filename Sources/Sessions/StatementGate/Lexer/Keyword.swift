/// The keywords and function names that the statement parser recognizes. All other words are treated as identifiers.
enum Keyword: String, CaseIterable {
    case after, aggregate, algorithm, all, alter, analyze, and, `as`, ascii, atomic, authid
    case backup, before, begin, benchmark, binary, binlog, body, byte
    case cache, call, `case`, chain, change, character, charset, check, checksum, close, collate, comment, commit,
        concat, concurrent
    case condition, connection, cursor
    case currval
    case connectionID = "connection_id"
    case completion, consistent, contains, `continue`, count, create, cycle
    case data, database, deallocate, declare, `default`, definer, delete, deleteDomainID = "delete_domain_id"
    case delimiter, desc, describe, deterministic, diagnostics, `do`, drop, dumpfile
    case each, `else`, elseif, elsif, end, errors, event, every, exception, execute, exists, exit, explain, extended
    case fetch, flush, follows, `for`, format, found, foundRows = "found_rows", from, fulltext, function
    case get, getLock = "get_lock", global, goto, grant, group
    case handler, hard, help
    case isFreeLock = "is_free_lock", isUsedLock = "is_used_lock"
    case id, `if`, ignore, immediate, `in`, index, infile, insert, install, into, invoker, `is`, iterate
    case kill
    case language, lastInsertID = "last_insert_id", lastval, leave, load, loadFile = "load_file", local, lock, logfile,
        logs, loop
    case lowPriority = "low_priority"
    case master, mode, modifies
    case names, next, nextval, no, not, noWriteToBinlog = "no_write_to_binlog", null
    case of, off, offline, on, online, only, open, optimize, or, outfile
    case package, partition, partitions, password, precedes, precision, prepare, previous, procedure, purge
    case query
    case raise, read, reads, recursive, relay, release, releaseAllLocks = "release_all_locks", releaseLock =
        "release_lock"
    case rename, `repeat`, repair, replace, replica, replicas, reset, resignal, restrict, `return`, returns, revoke,
        role, rollback, row
    case rowCount = "row_count"
    case savepoint, schema, security, select, sequence, server, session, set, setval, share, show, shutdown, signal,
        signed, slave, slaves, sleep
    case snapshot, soft
    case sqlCalcFoundRows = "sql_calc_found_rows"
    case soname, spatial, sql, sqlexception, sqlstate, sqlwarning, stage, start, statement, stop
    case table, tables, tablespace, temporary, then, to, transaction, trigger, truncate
    case undo, unicode, uninstall, unique, unlock, unsigned, until, update, use, user, using
    case value, values, variables, varying, vector, view
    case warnings, when, `where`, `while`, with, work, write
    case xa, xml, zerofill

    case curdate, curtime, localtime, localtimestamp, now, rand, returning
    case currentDate = "current_date", currentTime = "current_time", currentTimestamp = "current_timestamp",
        unixTimestamp = "unix_timestamp"
    case utcDate = "utc_date", utcTime = "utc_time", utcTimestamp = "utc_timestamp"
}

/// A lowercased word of at most 24 bytes, packed into three integers so that comparison needs no allocation.
struct PackedWord: Hashable {
    private var bytes0To7: UInt64 = 0
    private var bytes8To15: UInt64 = 0
    private var bytes16To23: UInt64 = 0

    static let lengthMax = 24

    /// Returns nil for a word that is longer than any keyword.
    @inline(__always)
    init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count <= Self.lengthMax else { return nil }
        for (index, byte) in bytes.enumerated() {
            let lower = UInt64(lowercased(byte))
            switch index >> 3 {
            case 0: bytes0To7 = bytes0To7 << 8 | lower
            case 1: bytes8To15 = bytes8To15 << 8 | lower
            default: bytes16To23 = bytes16To23 << 8 | lower
            }
        }
    }

    /// The word's hash slot in the keyword table. Collisions are resolved by linear probing.
    @inline(__always)
    var hashSlot: Int {
        let mixed = (bytes0To7 ^ bytes8To15 &* 31 ^ bytes16To23 &* 131) &* 0x9E37_79B9_7F4A_7C15
        return Int(truncatingIfNeeded: mixed >> 54)
    }
}

/// An immutable open-addressing hash table of 1024 slots that maps words to keywords.
struct KeywordTable: Sendable {
    static let shared = KeywordTable()

    private let slots: [(word: PackedWord, keyword: Keyword)?]

    private init() {
        var slots = [(word: PackedWord, keyword: Keyword)?](repeating: nil, count: 1024)
        for keyword in Keyword.allCases {
            let word = Array(keyword.rawValue.utf8).withUnsafeBytes { PackedWord($0) }
            guard let word else { preconditionFailure("no keyword is longer than \(PackedWord.lengthMax) bytes") }
            var slot = word.hashSlot
            while slots[slot] != nil { slot = (slot + 1) & 1023 }
            slots[slot] = (word, keyword)
        }
        self.slots = slots
    }

    /// Returns the keyword that the bytes spell, ignoring case.
    @inline(__always)
    func keyword(_ bytes: UnsafeRawBufferPointer) -> Keyword? {
        guard let word = PackedWord(bytes) else { return nil }
        var slot = word.hashSlot
        while let entry = slots[slot] {
            if entry.word == word { return entry.keyword }
            slot = (slot + 1) & 1023
        }
        return nil
    }
}

/// Lowercases an ASCII letter and returns any other byte unchanged.
@inline(__always)
func lowercased(_ byte: UInt8) -> UInt8 {
    byte &- 0x41 < 26 ? byte | 0x20 : byte
}
