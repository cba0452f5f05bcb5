import Glibc

/// The memory and CPU that this process may use: the machine's, or less if a cgroup limits them. Source: the kernel's
/// cgroup-v1 and cgroup-v2 documentation.
package struct MachineResources {
    private let read: (String) -> String?

    /// - Parameter read: returns the content of a file in `/proc` or `/sys`, or nil if it is missing.
    package init(
        read: @escaping (String) -> String? = {
            (try? FileIO.readAll($0, bytesMax: 1 << 20)).map { String(decoding: $0, as: UTF8.self) }
        }
    ) {
        self.read = read
    }

    package var memoryBytes: Int? {
        let total = read("/proc/meminfo")?.split(separator: "\n").first { $0.hasPrefix("MemTotal:") }.flatMap {
            Self.numbers(in: String($0)).first
        }
        let limits =
            directories(of: "").map { $0 + "/memory.max" }
            + directories(of: "memory").map { $0 + "/memory.limit_in_bytes" }
        return ([total.map { $0 << 10 }] + limits.map { Self.numbers(in: read($0)).first }).compactMap(\.self).min()
    }

    /// The hard limit on open files, to which a node raises its soft limit.
    package static var descriptorsMax: Int {
        var limit: rlimit = rlimit()
        return getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 ? Int(clamping: limit.rlim_max) : 0
    }

    /// Returns `schedulable`, or the CPU quota in whole cores if that is lower.
    package func coreCount(schedulable: Int) -> Int {
        let quotas =
            directories(of: "").map { Self.numbers(in: read($0 + "/cpu.max")) }
            + directories(of: "cpu").map {
                Self.numbers(in: read($0 + "/cpu.cfs_quota_us")) + Self.numbers(in: read($0 + "/cpu.cfs_period_us"))
            }
        return quotas.filter { $0.count == 2 && $0[0] > 0 && $0[1] > 0 }.map { ($0[0] - 1) / $0[1] + 1 }.reduce(
            schedulable,
            min
        )
    }

    /// The process's cgroup and its ancestors, any of which can set a limit. The empty controller name selects cgroup
    /// v2.
    private func directories(of controller: String) -> [String] {
        for line in read("/proc/self/cgroup")?.split(separator: "\n") ?? [] {
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3,
                fields[1].split(separator: ",", omittingEmptySubsequences: false).contains(controller[...])
            else { continue }
            let mount = "/sys/fs/cgroup" + (controller.isEmpty ? "" : "/" + controller)
            let path = fields[2].split(separator: "/")
            return (0...path.count).map { mount + path.prefix($0).map { "/" + $0 }.joined() }
        }
        return []
    }

    private static func numbers(in text: String?) -> [Int] {
        text?.split(whereSeparator: \.isWhitespace).compactMap { Int($0) } ?? []
    }
}
