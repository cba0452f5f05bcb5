import MySQLProtocol

/// The protocol features that a node offers to drivers.
enum ServerCapabilities {
    static let capabilities: Capabilities = [
        .foundRows, .longFlag, .localFiles, .compression, .connectWithDatabase, .noSchema, .odbc, .ignoreSpace,
        .protocol41, .interactive, .ignoreSIGPIPE, .transactions,
        .reserved,
        .secureConnection, .multiStatements, .multiResults, .preparedMultiResults, .pluginAuth, .connectAttributes,
        .lengthEncodedAuth, .deprecateEOF, .sessionTracking, .progress, .bulkOperations, .extendedMetadata,
        .cachedMetadata,
    ]

    /// Returns the FLUSH options for the bits of COM_REFRESH, or none if any bit is unknown.
    static func flushOptions(_ bits: UInt8) -> [String] {
        let known = ["PRIVILEGES", "LOGS", "TABLES", "HOSTS", "STATUS"]
        return bits >> known.count == 0 ? known.indices.filter { bits & 1 << $0 != 0 }.map { known[$0] } : []
    }

    /// A query that builds the reply to COM_STATISTICS as one value.
    static let statisticsQuery = """
        SELECT CONCAT('Uptime: ', MAX(IF(VARIABLE_NAME='UPTIME',VARIABLE_VALUE,0)), '  Threads: ', \
        MAX(IF(VARIABLE_NAME='THREADS_CONNECTED',VARIABLE_VALUE,0)), '  Questions: ', \
        MAX(IF(VARIABLE_NAME='QUESTIONS',VARIABLE_VALUE,0)), '  Slow queries: ', \
        MAX(IF(VARIABLE_NAME='SLOW_QUERIES',VARIABLE_VALUE,0)), '  Opens: ', \
        MAX(IF(VARIABLE_NAME='OPENED_TABLES',VARIABLE_VALUE,0)), '  Open tables: ', \
        MAX(IF(VARIABLE_NAME='OPEN_TABLES',VARIABLE_VALUE,0)), '  Queries per second avg: ', \
        ROUND(MAX(IF(VARIABLE_NAME='QUESTIONS',VARIABLE_VALUE,0))/GREATEST(1,MAX(IF(VARIABLE_NAME='UPTIME',VARIABLE_VALUE,0))),3)) \
        FROM information_schema.GLOBAL_STATUS
        """
}
