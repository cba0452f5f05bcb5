/// The capability flags of a client or server. MariaDB's extended capabilities start at bit 32.
///
/// Source: https://mariadb.com/kb/en/connection/#capabilities
@usableFromInline package struct Capabilities: OptionSet, Sendable {
    @usableFromInline package let rawValue: UInt64
    @inlinable package init(rawValue: UInt64) { self.rawValue = rawValue }

    /// A server that sets this flag has no MariaDB extended capabilities.
    package static let longPassword = Capabilities(rawValue: 1 << 0)
    /// UPDATE reports matched rows instead of changed rows.
    package static let foundRows = Capabilities(rawValue: 1 << 1)
    package static let longFlag = Capabilities(rawValue: 1 << 2)
    package static let connectWithDatabase = Capabilities(rawValue: 1 << 3)
    package static let noSchema = Capabilities(rawValue: 1 << 4)
    package static let compression = Capabilities(rawValue: 1 << 5)
    package static let odbc = Capabilities(rawValue: 1 << 6)
    package static let localFiles = Capabilities(rawValue: 1 << 7)
    package static let ignoreSpace = Capabilities(rawValue: 1 << 8)
    package static let protocol41 = Capabilities(rawValue: 1 << 9)
    package static let interactive = Capabilities(rawValue: 1 << 10)
    package static let tls = Capabilities(rawValue: 1 << 11)
    package static let ignoreSIGPIPE = Capabilities(rawValue: 1 << 12)
    package static let transactions = Capabilities(rawValue: 1 << 13)
    package static let reserved = Capabilities(rawValue: 1 << 14)
    package static let secureConnection = Capabilities(rawValue: 1 << 15)
    package static let multiStatements = Capabilities(rawValue: 1 << 16)
    package static let multiResults = Capabilities(rawValue: 1 << 17)
    package static let preparedMultiResults = Capabilities(rawValue: 1 << 18)
    package static let pluginAuth = Capabilities(rawValue: 1 << 19)
    package static let connectAttributes = Capabilities(rawValue: 1 << 20)
    package static let lengthEncodedAuth = Capabilities(rawValue: 1 << 21)
    package static let expiredPasswords = Capabilities(rawValue: 1 << 22)
    package static let sessionTracking = Capabilities(rawValue: 1 << 23)
    package static let deprecateEOF = Capabilities(rawValue: 1 << 24)
    package static let progress = Capabilities(rawValue: 1 << 32)
    package static let bulkOperations = Capabilities(rawValue: 1 << 34)
    package static let extendedMetadata = Capabilities(rawValue: 1 << 35)
    package static let cachedMetadata = Capabilities(rawValue: 1 << 36)
    package static let bulkUnitResults = Capabilities(rawValue: 1 << 37)
}
