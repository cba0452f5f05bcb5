/// Settings for backups. Without a repository, there are none.
package struct BackupSettings: Sendable, Equatable {
    /// How a request names its bucket.
    package enum Addressing: String, Sendable, CaseIterable {
        case auto, path
        case virtualHost = "virtual-host"
    }

    package var repository: String?
    package var keyFile: String?
    /// These are intervals such as `24h`, or `off`.
    package var schedule: String = "24h", keep: String = "7d", verifySchedule: String = "7d"
    package var endpoint: String?, region: String?, accessKeyID: String?, secretKeyFile: String?
    package var caFile: String?
    package var addressing: Addressing = .auto
    package var serverSideEncryption: String?, kmsKeyID: String?

    /// The keys that name files of which every node needs a copy, each with the name that a copy gets.
    package static let fileKeys:
        [(key: String, path: any WritableKeyPath<BackupSettings, String?> & Sendable, fileName: String)] = [
            ("backup.keyFile", \.keyFile, "backup.key"), ("backup.secretKeyFile", \.secretKeyFile, "backup.secret"),
            ("backup.caFile", \.caFile, "backup-ca.pem"),
        ]

    package init() {}

    /// Whether both settings reach the same repository in the same way.
    package func hasSameAccess(as other: BackupSettings) -> Bool {
        var aligned: BackupSettings = other
        aligned.schedule = schedule
        aligned.keep = keep
        aligned.verifySchedule = verifySchedule
        return aligned == self
    }

    /// Returns nil for `off` and for an invalid interval.
    package static func milliseconds(in interval: String) -> Int? {
        guard let unit = interval.last.flatMap({ ["s": 1, "m": 60, "h": 3600, "d": 86_400][$0] }),
            let count = Int(interval.dropLast()), (1...1_000_000).contains(count)
        else { return nil }
        return count * unit * 1000
    }

    package static func isRepository(_ text: String) -> Bool {
        !text.utf8.contains(0) && (text.hasPrefix("/") || text.wholeMatch(of: /s3:\/\/[\w.-]+(\/.*)?/) != nil)
    }

    package static func isEndpoint(_ text: String) -> Bool { text.wholeMatch(of: /https?:\/\/[\w.:\[\]-]+\/?/) != nil }
}

extension ValueFormat where Value == String {
    static var interval: Self {
        text("an interval such as \"30m\", \"24h\" or \"7d\", or \"off\"") {
            $0 == "off" || BackupSettings.milliseconds(in: $0) != nil
        }
    }
}
