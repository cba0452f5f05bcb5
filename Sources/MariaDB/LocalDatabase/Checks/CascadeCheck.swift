import ClusterModel
package import EventLoop
package import MariaDBConnector
import SchemaCatalog

/// Finds the tables in which a cascading DELETE crashes replicas, after each DDL statement on a master. See
/// `CascadeGraph`.
@LoopActor package final class CascadeCheck {
    nonisolated static let explanation: String =
        """
        a DELETE that cascades from a system-versioned table into its virtual or long unique index crashes every \
        slave; give the foreign keys in between the same rule ON UPDATE as ON DELETE
        """

    /// ER_SPECIFIC_ACCESS_DENIED_ERROR
    private static let accessDeniedErrorNumber: UInt32 = 1227

    private let schema: SchemaReader
    package let connection: ControlConnection
    private var checkedChangeCount: Int?
    private var isRunning: Bool = false
    /// A sentence for `health`.
    package private(set) var problem: String?

    package init(_ loop: EventLoop, _ schema: SchemaReader) {
        self.schema = schema
        connection = ControlConnection(loop)
    }

    package func runIfDue() {
        let changeCount: Int = schema.changeCount
        guard !isRunning, changeCount != checkedChangeCount else { return }
        isRunning = true
        schema.afterReading { [self] in
            Self.find(below: schema.shared.objects(with: .versioned).map(\.name), on: connection) { [self] result in
                isRunning = false
                // A failed check runs again, unless an external database hides InnoDB's dictionary from the node's
                // account.
                if case .failure(let error) = result, error.number != Self.accessDeniedErrorNumber { return }
                checkedChangeCount = changeCount
                problem = (try? result.get())?.first.map {
                    "The table \($0.table.quoted) is unsafe: \(Self.explanation)."
                }
            }
        }
    }

    static func find(
        below versioned: [ObjectName],
        on connection: ControlConnection,
        done: @escaping (Result<[(table: ObjectName, column: String)], DatabaseError>) -> Void
    ) {
        guard !versioned.isEmpty else { return done(.success([])) }
        connection.query(CascadeGraph.foreignKeysSQL) { result in
            let names: Set<ObjectName>
            do throws(DatabaseError) {
                names = CascadeGraph(try result.get().rows).unopenedTables(below: versioned)
            } catch {
                return done(.failure(error))
            }
            let queries: [TableQuery] = names.sorted { $0.quoted < $1.quoted }.map {
                TableQuery($0, [.columns, .indexes, .indexTypes])
            }
            connection.queryInOrder(queries.flatMap(\.statements)) { result in
                done(
                    result.map { rows in
                        var rest: ArraySlice<[[String?]]> = rows[...]
                        return queries.flatMap { query in
                            defer { rest = rest.dropFirst(query.statements.count) }
                            return query.tables(in: Array(rest.prefix(query.statements.count)))
                        }.compactMap { table in CascadeGraph.computedColumn(of: table).map { (table.name, $0) } }
                    }
                )
            }
        }
    }
}
