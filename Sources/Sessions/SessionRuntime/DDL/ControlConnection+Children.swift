import ClusterModel
import MariaDBConnector
import SchemaCatalog

extension ControlConnection {
    private static let childCountMax: Int = 200

    /// Calls `done` with the other tables whose foreign keys refer to one of these.
    func findChildren(of parents: [ObjectName], done: @escaping ([ObjectName]) -> Void) {
        let isParent: [String] = parents.map {
            "parent_db = \(Quoting.stringLiteral($0.database)) AND parent = \(Quoting.stringLiteral($0.name))"
        }
        query("\(CascadeGraph.foreignKeysSQL) HAVING \(isParent.joined(separator: " OR ")) LIMIT \(Self.childCountMax)")
        { result in
            let children: [ObjectName] = CascadeGraph.childTables(in: (try? result.get())?.rows ?? [])
            done(Array(Set(children).subtracting(parents)))
        }
    }
}
