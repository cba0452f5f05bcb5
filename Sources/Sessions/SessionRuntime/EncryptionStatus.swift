import EventLoop
import MariaDBConnector
import TextProtocol

/// `SHOW STATUS LIKE 'Ssl_cipher'`: whether a driver's own connection is encrypted. The database sees that of the node.
extension ClientSession {
    /// False: it asks for something else.
    func tellsEncryption(_ sql: [UInt8]) -> Bool {
        guard sql.count < 80, sql.count > 20, sql[1] | 0x20 == UInt8(ascii: "h"), local.keepsConnection, form.isText,
            let agreement = client?.agreement
        else { return false }
        let words = SQLText.firstWords(6, of: sql).split(separator: " ").filter { !["SESSION", "LOCAL"].contains($0) }
        guard words.count == 4, words[...2] == ["SHOW", "STATUS", "LIKE"] else { return false }
        let (name, value): (String, String)
        switch words[3].dropFirst().prefix(while: { $0 != "'" && $0 != "\"" }) {
        case "SSL_CIPHER": (name, value) = ("Ssl_cipher", agreement.cipher)
        case "SSL_VERSION": (name, value) = ("Ssl_version", agreement.version)
        default: return false
        }
        replies.table(["Variable_name", "Value"], [[name, value]])
        finishRequest()
        return true
    }
}
