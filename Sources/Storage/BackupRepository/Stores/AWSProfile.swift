import SystemIO

/// The settings of a profile in the two files of Amazon's tools. The files are read only if the environment names a
/// profile or one of them.
///
/// Source: https://docs.aws.amazon.com/sdkref/latest/guide/file-format.html
struct AWSProfile: Equatable, Sendable {
    private static let fileBytesMax: Int = 1 << 20

    let name: String
    let credentialsPath: String?
    let configPath: String?

    init?(_ environment: [String: String]) {
        let given: [String: String] = environment.filter { !$0.value.isEmpty }
        let names: [String] = ["AWS_PROFILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE"]
        guard names.contains(where: { given[$0] != nil }) else { return nil }
        name = given["AWS_PROFILE"] ?? "default"
        credentialsPath = given["AWS_SHARED_CREDENTIALS_FILE"] ?? given["HOME"].map { $0 + "/.aws/credentials" }
        configPath = given["AWS_CONFIG_FILE"] ?? given["HOME"].map { $0 + "/.aws/config" }
    }

    var description: String {
        "the profile \(name) in \([credentialsPath, configPath].compactMap(\.self).joined(separator: " and "))"
    }

    /// A missing file counts as empty. The file of credentials overrides the other one.
    func values() throws(SystemError) -> [String: String] {
        let config: String = try Self.text(of: configPath)
        let sections: [[String: String]] = [
            name == "default" ? Self.section(name, in: config) : [:], Self.section("profile " + name, in: config),
            Self.section(name, in: try Self.text(of: credentialsPath)),
        ]
        return sections.reduce([:]) { $0.merging($1) { $1 } }
    }

    private static func text(of path: String?) throws(SystemError) -> String {
        guard let path, let bytes = try FileIO.readAll(path, bytesMax: fileBytesMax) else { return "" }
        return String(
            decoding: bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? bytes.dropFirst(3) : bytes[...],
            as: UTF8.self
        )
    }

    /// Leaves out the indented settings below a key without a value, which concern a single service.
    static func section(_ name: String, in text: String) -> [String: String] {
        var values: [String: String] = [:]
        var isInSection: Bool = false
        var groupIndent: Int = .max
        for line in text.split(whereSeparator: \.isNewline) {
            if let heading = line.prefixMatch(of: /\s*\[(.*?)\]/) {
                isInSection = heading.1.split { $0.isWhitespace || $0 == "\"" }.joined(separator: " ") == name
                groupIndent = .max
            } else if isInSection, let setting = line.prefixMatch(of: /(\s*)(\w+)\s*=\s*(\S*)/),
                setting.1.count <= groupIndent
            {
                groupIndent = setting.3.isEmpty ? setting.1.count : .max
                // No key, region or address has a quote, and some of Amazon's own tools remove them.
                let value: Substring =
                    setting.3.wholeMatch(of: /"(.*)"/)?.1 ?? setting.3.wholeMatch(of: /'(.*)'/)?.1 ?? setting.3
                if !value.isEmpty { values[setting.2.lowercased()] = String(value) }
            }
        }
        return values
    }
}
