import BlockingClient
import ClusterModel

/// Tells the objects that an import has created from those that the cluster had before. Clients create none meanwhile.
enum ImportedObjects {
    static func key(of account: Account) -> String { "account " + account.quotedName }
    static func key(ofPublic grant: Grant) -> String { "public \(grant)" }
    static func key(ofSetting name: String) -> String { "setting " + name }

    static func existing(on target: BlockingConnection) throws(OperationFailure) -> [String] {
        try databases(on: target).map { "database " + $0 } + Account.list(on: target).map(key)
            + settings(on: target).map(key)
            + publicGrants(on: target).map(key)
    }

    /// The databases that the cluster had before were empty, and are left so.
    static func drop(_ record: ImportRecord) throws(OperationFailure) {
        let target = record.connection
        let existing = record.list(.existing)
        let populated = Set(
            try Definition.list(on: target).filter { $0.kind != .database }.map { Quoting.identifier($0.database) }
        )
        for name in try databases(on: target) {
            let isKept = existing.contains("database " + name)
            if !isKept || populated.contains(name) {
                try target.run(isKept ? "CREATE OR REPLACE DATABASE \(name)" : "DROP DATABASE \(name)")
            }
        }
        for account in try Account.list(on: target)
        where !existing.contains(key(of: account)) && !account.isPublic
            && (!account.isReserved || account.user == TargetCluster.accountsUser)
        {
            try target.run(account.dropSQL)
        }
        try GatewayAccountList.empty(on: target)
        for grant in try publicGrants(on: target) where !existing.contains(key(ofPublic: grant)) {
            for sql in grant.revokeSQL(from: "PUBLIC") { try target.run(sql) }
        }
        // Release 0.2.0 has also copied the variables in `nodeLimits`.
        for name in try settings(on: target)
        where !existing.contains(key(ofSetting: name))
            && (SourceSettings.copiedVariables + SourceSettings.nodeLimits.keys).contains(name)
        {
            try target.run("DELETE FROM ddbnode.settings WHERE name = '\(name)'")
        }
    }

    private static func publicGrants(on target: BlockingConnection) throws(OperationFailure) -> [Grant] {
        guard var everybody = try Account.list(on: target).first(where: \.isPublic) else { return [] }
        try everybody.read(from: target)
        return everybody.grants
    }

    private static func databases(on target: BlockingConnection) throws(OperationFailure) -> [String] {
        try target.textColumn(
            "SELECT SCHEMA_NAME FROM information_schema.SCHEMATA WHERE \(Table.isImported("SCHEMA_NAME"))"
        ).map(Quoting.identifier)
    }

    private static func settings(on target: BlockingConnection) throws(OperationFailure) -> [String] {
        try target.textRowsIfPresent("SELECT name FROM ddbnode.settings").decode { $0.text() }
    }
}
