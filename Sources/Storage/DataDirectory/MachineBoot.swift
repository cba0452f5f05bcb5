/// Identifies the current boot of the machine.
package enum MachineBoot {
    /// The kernel's boot ID, or nil if it is unavailable.
    package static var id: String? {
        guard let text = try? TextFile.read("/proc/sys/kernel/random/boot_id") else { return nil }
        return String(text.prefix { $0 != "\n" })
    }
}
