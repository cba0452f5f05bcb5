package import AdminAPI
import ByteCoding
package import ClusterModel

/// The reply to a valid join token: everything that a new node needs in order to write its configuration.
package struct JoinGrant: Equatable, Sendable {
    /// The issuer's settings, with the cluster's values kept apart so that they can still change. A gateway gets none.
    package struct Layers: Equatable, Sendable {
        /// The text of the cluster's configuration.
        package let cluster: String
        /// The shared settings and the options that the issuer would have without it.
        package let settings: [String: String], options: [String: String]

        package init(cluster: String, settings: [String: String], options: [String: String]) {
            self.cluster = cluster
            self.settings = settings
            self.options = options
        }
    }

    package let issuerProof: String
    /// The cluster's secret, or the text of a gateway's key.
    package let secret: [UInt8]
    package let master: NodeAddress
    package let memberAddresses: [String]
    package let unixTimeMs: Int
    package let version: String
    /// The lowest and highest protocol version that the issuer speaks.
    package let protocols: ClosedRange<Int>
    package let databaseVersion: String
    /// The settings that all nodes share, by key, each as JSON.
    package let settings: [String: String]
    package let databaseOptions: [String: String]
    /// The contents of the files that settings name, by key.
    package var files: [String: [UInt8]] = [:]
    package var layers: Layers?

    package init(
        issuerProof: String,
        secret: [UInt8],
        master: NodeAddress,
        memberAddresses: [String],
        unixTimeMs: Int,
        protocols: ClosedRange<Int>,
        databaseVersion: String,
        settings: [String: String],
        databaseOptions: [String: String]
    ) {
        self.issuerProof = issuerProof
        self.secret = secret
        self.master = master
        self.memberAddresses = memberAddresses
        self.unixTimeMs = unixTimeMs
        version = DDBVersion.text
        self.protocols = protocols
        self.databaseVersion = databaseVersion
        self.settings = settings
        self.databaseOptions = databaseOptions
    }

    package var table: AdminTable {
        let fixed: [[String?]] = [
            ["proof", issuerProof], ["secret", Hex.encode(secret)], ["master", "\(master)"],
            ["members", memberAddresses.joined(separator: " ")], ["time_ms", "\(unixTimeMs)"], ["version", version],
            ["protocol.oldest", "\(protocols.lowerBound)"],
            ["protocol.newest", "\(protocols.upperBound)"], ["database.version", databaseVersion],
        ]
        var layered: [[String?]] = []
        if let layers {
            layered = [["configuration", layers.cluster]]
            layered += layers.settings.map { ["own.setting." + $0, $1] }
            layered += layers.options.map { ["own.option." + $0, $1] }
        }
        return AdminTable(
            ["name", "value"],
            fixed + layered + settings.map { ["setting." + $0, $1] } + databaseOptions.map { ["option." + $0, $1] }
                + files.map { ["file." + $0, Base64.encode($1)] }
        )
    }

    /// Returns nil if a required row is missing. Unknown rows are ignored.
    package init?(rows: [[String?]]) {
        let values: [String: String] = rows.filter { $0.count == 2 }.valuesByName
        func group(_ prefix: String) -> [String: String] {
            Dictionary(
                values.filter { $0.key.hasPrefix(prefix) }.map { (String($0.key.dropFirst(prefix.count)), $0.value) }
            ) { first, _ in first }
        }
        guard let proof = values["proof"], let digits = values["secret"].map(Array.init), digits.count % 2 == 0,
            let master = values["master"].flatMap({ NodeAddress($0) }),
            let time = values["time_ms"].flatMap({ Int($0) }), time >= 0,
            let oldest = values["protocol.oldest"].flatMap({ Int($0) }),
            let newest = values["protocol.newest"].flatMap({ Int($0) }), oldest <= newest
        else { return nil }
        secret = stride(from: 0, to: digits.count, by: 2).compactMap { UInt8(String(digits[$0...$0 + 1]), radix: 16) }
        issuerProof = proof
        self.master = master
        unixTimeMs = time
        protocols = oldest...newest
        memberAddresses = (values["members"] ?? "").split(separator: " ").map(String.init)
        version = values["version"] ?? "-"
        databaseVersion = values["database.version"] ?? "-"
        settings = group("setting.")
        databaseOptions = group("option.")
        layers = values["configuration"].map {
            Layers(cluster: $0, settings: group("own.setting."), options: group("own.option."))
        }
        files = group("file.").compactMapValues { Base64.decode($0) }
    }
}
