import ClusterModel
import NodeConfig
import Testing

struct SharedSettingsTests {
    @Test func `shared settings survive their way through JSON`() throws {
        var settings = NodeSettings(role: .master)
        settings.backup.repository = "/" + String(repeating: "long/", count: 60) + "a\"\\b\té"
        settings.backup.accessKeyID = "12345"
        settings.backup.addressing = .virtualHost
        settings.backup.keep = "off"
        settings.authentication = .accounts
        settings.replication.heartbeatMs = 770
        settings.failover.mayLoseWrites = true
        let sections = settings.sharedSettingsJSON.map { key, json in
            key.split(separator: ".").reversed().reduce(json) { "{\"\($1)\": \($0)}" }
        }
        #expect(sections.count == 7)
        var read: [String: String] = [:]
        for text in sections {
            let loaded = try load("{\"role\": \"master\", " + text.dropFirst()).get()
            read.merge(loaded.sharedSettingsJSON) { $1 }
            if loaded.backup.repository != nil { #expect(loaded.backup.repository == settings.backup.repository) }
        }
        #expect(read == settings.sharedSettingsJSON)
    }
}
