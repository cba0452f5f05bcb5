import AdminAPI
import ClusterModel
import Glibc
import JoinTokens
import NodeConfig
import SystemIO
import Testing
import TextProtocol

@testable import Provisioning

struct JoinTests {
    @Test(arguments: ["db1:7001", "10.0.0.1:7001", "[fd00::1]:7001"])
    func `a token survives its text, and any change is noticed`(address: String)
        throws
    {
        let token = try JoinToken(clusterName: "my.shop", issuer: #require(NodeAddress(address)))
        let text = token.description
        #expect(try JoinToken(text) == token)
        for count in 0..<text.count {
            #expect(throws: JoinToken.ParseError.self) { try JoinToken(String(text.prefix(count))) }
        }
        #expect(throws: JoinToken.ParseError.damaged) { try JoinToken(text.replacing("7001", with: "7002")) }
        #expect(throws: JoinToken.ParseError.laterFormat) { try JoinToken("ddb3" + text.dropFirst(4)) }
    }

    @Test func `a proof holds only for its token and the issuer's certificate`() throws {
        var template = Array("/tmp/ddbnode-tokens-XXXXXX".utf8CString)
        let directory = try #require(mkdtemp(&template).map { String(cString: $0) })
        defer {
            unlink(directory + "/" + IssuedTokens.fileName)
            rmdir(directory)
        }
        let issuer = NodeAddress(host: "db1", port: 7001)
        let token = try JoinToken(clusterName: "a", issuer: issuer)
        let foreign = try JoinToken(clusterName: "a", issuer: issuer)
        var tokens = try IssuedTokens(directory: directory)
        try tokens.add(token, expiry: 100, now: 0)
        func verify(_ token: JoinToken, seen: [UInt8], presented: [UInt8]?) throws -> (
            entry: IssuedTokens.Entry, proof: String
        )? {
            var request = token.request(nonce: "ab", certificateHash: seen)
            request.certificateHash = presented
            return try IssuedTokens(directory: directory).verify(request)
        }
        let (entry, proof) = try #require(try verify(token, seen: [1], presented: [1]))
        #expect([99, 100].map(entry.state) == [.valid, .expired])
        #expect(token.isIssuerProof(proof, nonce: "ab", certificateHash: [1]))
        #expect(
            !token.isIssuerProof(
                token.request(nonce: "ab", certificateHash: [1]).proof,
                nonce: "ab",
                certificateHash: [1]
            )
        )
        #expect(try verify(token, seen: [2], presented: [1]) == nil)
        #expect(try verify(token, seen: [], presented: nil) == nil)
        #expect(try verify(foreign, seen: [1], presented: [1]) == nil)
        #expect(try tokens.revoke(id: token.id))
        #expect(try verify(token, seen: [1], presented: [1])?.entry.state(at: 0) == .revoked)
    }

    @Test func `a machine that does not fit is refused with the cause`() throws {
        func refusal(protocols: ClosedRange<Int> = 1...9, server: String? = "10.11.6-MariaDB", offsetMs: Int = 0) throws
            -> String?
        {
            let sent = JoinGrant(
                issuerProof: "00",
                secret: [0, 255, 10],
                master: NodeAddress(host: "db1", port: 7001),
                memberAddresses: ["db1:7001"],
                unixTimeMs: 1 << 40,
                protocols: protocols,
                databaseVersion: "10.11.19-MariaDB-log",
                settings: ["tls.clients": "\"require\""],
                databaseOptions: ["a": "b"]
            )
            #expect(JoinGrant(rows: sent.table.rows) == sent)
            return ClusterJoiner.refusal(of: sent, serverVersion: server, unixTimeMs: 1 << 40 + offsetMs)
        }
        #expect(try refusal(offsetMs: 59_000) == nil)
        #expect(try refusal(server: nil) == nil)
        #expect(try refusal(protocols: 200...201)?.hasPrefix("incompatible version: the cluster runs ddbnode") == true)
        #expect(try refusal(server: "11.8.2-MariaDB") == nil)
        #expect(
            try refusal(server: "10.6.2-MariaDB")?.hasPrefix("incompatible version: the cluster runs MariaDB 10.11")
                == true
        )
        #expect(try refusal(offsetMs: -3_600_000)?.hasPrefix("this machine's clock is 3600 s behind") == true)
    }

    @Test func `the written configuration holds the cluster's settings and any text`() throws {
        func load(_ text: String) throws -> NodeSettings {
            try SettingsSource(file: nil).load(Array(text.utf8)).get().settings
        }
        let cluster = try load(
            #"{"role": "master", "replication": {"acks": "majority"}, "failover": {"electionTimeoutMs": 3000, "mayLoseWrites": true}}"#
        )
        var text = ConfigurationText()
        for (key, json) in cluster.sharedSettingsJSON { text.set(key, json: json) }
        text.set("role", "master")
        text.set("data", "/a \"b\" \\c")
        text.set("database.options", object: ["sql_mode": "ANSI_QUOTES"])
        let joined = try load(text.text)
        #expect(joined.failover == cluster.failover && joined.replication == cluster.replication)
        #expect(joined.dataDirectory == "/a \"b\" \\c" && joined.database.options.count == 1)
        #expect(Set(NodeSettings.sharedKeys).isSubset(of: SettingKey.all.map(\.path)))
    }

    @Test func `a command is relayed as its line`() {
        let id = NodeID(rawValue: 3)
        let commands: [AdminCommand] = [
            .status, .inspect, .switchover(id), .promote(force: true), .revokeToken(id: "ab12"), .restart, .listTokens,
            .control(.config(.change(ConfigChange(["a b": "\n", "c": nil])))),
        ]
        for command in commands { #expect(command.relayableLine.flatMap(AdminCommand.init(relayableLine:)) == command) }
        for line in [".on 2 .status", ".token create 60", ".verify", "SELECT 1", ""] {
            #expect(AdminCommand(relayableLine: line) == nil)
        }
    }
}
