import Glibc

/// The environment variables of this process.
package enum ProcessEnvironment {
    package static var all: [String: String] {
        var variables: [String: String] = [:]
        var next: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?> = environ
        while let entry = next.pointee {
            let parts = String(cString: entry).unicodeScalars.split(
                separator: "=",
                maxSplits: 1,
                omittingEmptySubsequences: false
            )
            if parts.count == 2 { variables[String(parts[0])] = String(parts[1]) }
            next += 1
        }
        return variables
    }

    /// The systemd service that runs this process, if it is one of the package's.
    package static let serviceName: String? = {
        let bytes: [UInt8] = (try? FileIO.readAll("/proc/self/cgroup", bytesMax: 1 << 16)) ?? []
        return String(decoding: bytes, as: UTF8.self).firstMatch(of: /\/(ddbnode[a-z-]*)\.service/).map { String($0.1) }
    }()

    package static var hostName: String {
        var name: [CChar] = [CChar](repeating: 0, count: 256)
        gethostname(&name, name.count - 1)
        return String(decoding: name.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
    }

    /// The absolute path of the running program.
    package static var programPath: String {
        guard let path = realpath("/proc/self/exe", nil) else { return "/proc/self/exe" }
        defer { free(path) }
        return String(cString: path)
    }
}
