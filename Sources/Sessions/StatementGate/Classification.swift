/// What a text would do, by its grammar alone.
package struct Classification: Sendable, Equatable {
    /// Of everything found in the text: statements in statements, bodies, dynamic SQL, functions with effects.
    package var classes: StatementClasses = []
    package var facts: SessionFacts = []
    /// The last one, where a text has several.
    package var transaction: TransactionVerb?
    /// The database that USE names, without quotes; the last one, where a text has several.
    package var database: [UInt8]?
    /// What the text prepares and deallocates, in order.
    package var preparations: [Prepared] = []
    /// Statements at the top level, between semicolons.
    package var statementCount = 0

    /// Where the text is one statement that administers and nothing else: no statement within it, no query, no call of a function. Only such a text may
    /// run with more rights than clients' statements have.
    package internal(set) var office: Office?

    /// Of a DROP TABLE: the tables' names, to the text's end.
    var dropped: Range<Int>?

    /// Where the text is a DROP TABLE and nothing else, which may mean temporary tables.
    package var droppedTables: Range<Int>? { statementCount == 1 && classes == StatementClasses(.drop) ? dropped : nil }

    /// What stands behind KILL, HARD and SOFT, where it is a number, with QUERY or CONNECTION before it; empty where it is something else.
    var killed: Range<Int>?

    package var isKill: Bool { killed != nil }

    /// Where the text is a KILL and nothing else: the number that it ends, empty where it names another thing. It means connections of the node that it is
    /// said to.
    package var killTarget: Range<Int>? { office == .connections && statementCount == 1 ? killed : nil }

    /// It may run on any connection.
    package var administersOnly: Bool { (office == .server || office == .connections) && !facts.contains(.locksTables) }

    /// LOAD DATA LOCAL, and no other way to a file: it reads one that whoever sent it hands over.
    var loadsClientFile = false

    /// What a bare statement administers.
    package enum Office: Sendable, Hashable {
        /// The server; `BACKUP` and `FLUSH TABLES … WITH READ LOCK` among others.
        case server
        /// A connection of another client: the right to its own account's is enough.
        case connections
        case accounts
    }

    /// Dynamic SQL whose text is not written out; nil in a body, and where there are several statements.
    package internal(set) var dynamicText: DynamicText?

    package struct DynamicText: Sendable, Hashable {
        /// Where the statement begins, behind a SET STATEMENT's FOR.
        package let start: Int
        /// Where the expression stands that gives the text.
        package let expression: Range<Int>
    }

    /// Where names stand that are set as `@@name`: of these the server tells nobody, but of `@@SESSION.name`, which means the same.
    var untold: [Int] = []

    /// The text with those written out, for a server that is to tell of them; nil where it has none.
    package func tellingOfAll(_ sql: [UInt8]) -> [UInt8]? {
        guard !untold.isEmpty else { return nil }
        var sql = sql
        for place in Set(untold).sorted(by: >) { sql.insert(contentsOf: "SESSION.".utf8, at: place) }
        return sql
    }

    /// The references to variables such as `@@socket`, outside of dynamic SQL.
    var endpointReferences: [EndpointVariables.Reference] = []

    /// A SET of what holds for the next statement or transaction alone: TRANSACTION without SESSION, `insert_id`.
    package internal(set) var setsOnce = false

    /// The names of user variables that it reads; not more than `userVariablesMax`.
    package internal(set) var userVariables: [[UInt8]] = []
    static let userVariablesMax = 100

    /// Of what runs again on the other nodes.
    package internal(set) var repetition = Repetition()

    /// The text's tokens as a number, all literals alike: texts that differ in their values only have the same shape.
    package internal(set) var shape: UInt64 = 0xcbf2_9ce4_8422_2325

    package init() {}

    /// One read that leaves nothing in its session and needs nothing of it.
    package var isPlainRead: Bool { classes == StatementClasses(.read) && facts.isEmpty && statementCount == 1 && transaction == nil }

    /// The one class that names the whole.
    package var statementClass: StatementClass { classes.highest }

    /// The last preparation.
    package var prepared: Prepared? { preparations.last }

    /// A name that PREPARE gives a statement, or that DEALLOCATE takes back.
    package struct Prepared: Sendable, Equatable {
        /// Without quotes.
        package let name: [UInt8]
        // An array as a box: a classification holds another one.
        private let boxed: [Classification]

        init(name: [UInt8], statement: Classification?) {
            self.name = name
            boxed = statement.map { [$0] } ?? []
        }

        /// What EXECUTE would do; nil where the name is deallocated.
        package var statement: Classification? { boxed.first }
    }
}
