import AdminClient
import DataDirectory
import Glibc
import SystemIO

/// The profile with which newer `mariadb-server` packages confine mariadbd to the paths of their own service.
struct AppArmorProfile {
    var directory: String = "/etc/apparmor.d"
    var loadedProfilesFile: String = "/sys/kernel/security/apparmor/profiles"

    /// The profile includes this file, and its package keeps it. So the rules also hold if that is installed later.
    var localFile: String { directory + "/local/mariadbd" }

    /// Lets mariadbd use a data directory. A failure is only a warning, because the profile may not apply.
    func allow(_ data: String, _ terminal: Terminal) {
        guard geteuid() == 0, FileTree.isDirectory(directory + "/local") else { return }
        let profiles: [Substring] = (try? TextFile.read(loadedProfilesFile))?.split(separator: "\n") ?? []
        let isLoaded: Bool = profiles.contains { $0.hasPrefix("mariadbd (") }
        do throws(CommandFailure) {
            // The profile allows /tmp, and the directories of a service are the only ones worth a lasting rule.
            guard SystemService.canUse(data + "/") || isLoaded && !data.hasPrefix("/tmp/") else { return }
            guard try addRules(for: data), isLoaded else { return }
            let output: ProcessCommand.Output = ProcessCommand("apparmor_parser", ["-r", directory + "/mariadbd"]).run()
            guard output.code == 0 else { throw CommandFailure("apparmor_parser has failed: \(output.text)") }
            terminal.note("AppArmor now lets mariadbd use \(data); the rules are in \(localFile).")
        } catch {
            terminal.warn("AppArmor may keep mariadbd from \(data), because \(error.message); see Install, AppArmor")
        }
    }

    /// Returns false if the file has had the rules.
    func addRules(for data: String) throws(CommandFailure) -> Bool {
        guard data.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "/._-".contains($0)) }) else {
            throw CommandFailure("no rule is written for a path with special characters")
        }
        do throws(SystemError) {
            let text: String = try TextFile.read(localFile) ?? ""
            let rules: String = "\(data)/ r,\n\(data)/** rwkl,\n"
            guard !("\n" + text).contains("\n" + rules) else { return false }
            let separator: String = text.isEmpty || text.hasSuffix("\n") ? "" : "\n"
            try TextFile.replace(localFile, with: text + separator + "# This is a data directory of ddbnode.\n" + rules)
            chmod(localFile, 0o644)
            return true
        } catch { throw CommandFailure("\(localFile) cannot be written: \(error.reason)") }
    }
}
