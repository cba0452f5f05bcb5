import AdminAPI
import Telemetry

/// The rules of `ddbnode doctor` that ask whether a node could do everything that the master does now.
struct TakeoverReadiness {
    let node: Int
    let facts: Inspection
    /// Nil if the master is unknown, or is this node.
    let master: Inspection?
    /// Such a node leaves the port 3306 to that gateway.
    var isBesideGateway: Bool = false

    var findings: [Diagnosis.Finding] { obstacles + missingFeatures }

    private func finding(_ check: String, _ message: String, _ fix: String) -> Diagnosis.Finding {
        Diagnosis.Finding(check: check, nodes: [node], message: message, fix: fix)
    }

    private var obstacles: [Diagnosis.Finding] {
        let keys: Set<String> = Set([facts, master].compactMap { $0?[.fingerprint, "backup"] })
        let backup: String? = facts[.obstacle, "backup"] ?? (keys.count > 1 ? "its key is not the master's" : nil)
        let all: [Diagnosis.Finding?] = [
            backup.map {
                finding(
                    "backup",
                    "Node \(node) cannot make backups: \($0).",
                    """
                    Correct that, and run ddbnode backup enable with the master's repository, which gives every node \
                    the key and tests it.
                    """
                )
            },
            facts[.obstacle, "restart"].map {
                finding(
                    "configuration",
                    "Node \(node) may not work after a restart: \($0).",
                    "Correct its configuration, which ddbnode check-config validates, and reload it."
                )
            },
            facts[.obstacle, "pam"].map {
                finding(
                    "pam",
                    """
                    Node \(node) refuses every PAM login, because its sandbox keeps the helper of \($0) from becoming \
                    root.
                    """,
                    "Load auth_pam_v1 instead, as the manual's Security page describes."
                )
            },
            facts[.obstacle, "rotation"].map { _ in
                finding(
                    "rotation",
                    "Node \(node) accepts more than one secret, because a rotation has not finished.",
                    "Run ddbnode rotate secret again."
                )
            },
            facts[.obstacle, "other-secret"].map {
                finding(
                    "secret",
                    "A reload or restart would cut node \(node) off, because \($0).",
                    "Copy the secret from a node without this finding, and correct the tool that has replaced it."
                )
            },
            facts[.obstacle, "secret"].map {
                finding(
                    "secret",
                    "The configuration of node \(node) still has the secret from before a rotation.",
                    "Give it the contents of \($0) as its secret, and reload it."
                )
            },
        ]
        return all.compactMap(\.self)
    }

    private var missingFeatures: [Diagnosis.Finding] {
        let isSurveyed: Bool = facts[.keylessTableCount] != nil
        return (master?.all(.feature) ?? []).filter { facts[.feature, $0.name] == nil }.compactMap { name, kind in
            switch kind {
            case "plugin":
                !isSurveyed
                    ? nil
                    : finding(
                        "takeover-plugin",
                        "Node \(node) lacks the plugin \(name), which the master has.",
                        "Add it to plugin_load_add in that node's database.options, and run ddbnode restart \(node)."
                    )
            case "program":
                finding(
                    "takeover-program",
                    "Node \(node) lacks \(name), so it can neither send nor take a snapshot.",
                    "Install it: apt-get install \(name)."
                )
            case _ where name == "mysql.masterListen" && isBesideGateway: nil
            case _ where name == "backup.repository":
                finding(
                    "takeover-backup",
                    "Node \(node) has no backup settings, so backups stop if it becomes master.",
                    "Run ddbnode backup enable with the master's repository."
                )
            default:
                finding(
                    "takeover-setting",
                    "Node \(node) lacks \(name), which the master has.",
                    "Set \(name) in that node's configuration, and run ddbnode restart \(node)."
                )
            }
        }
    }
}
