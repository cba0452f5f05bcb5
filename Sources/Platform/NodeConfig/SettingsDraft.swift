import ClusterModel
import JSONCoding

/// Settings that are being loaded, with the origin of each value and the errors found so far.
struct SettingsDraft {
    /// The source of a key's value.
    private enum Origin {
        case file(TextLocation)
        /// A flag or an environment variable.
        case flag(String)
        case defaults(TextLocation)
        case cluster

        var layer: SettingOrigin {
            switch self {
            case .file: .file
            case .flag(let name): name.hasPrefix("--") ? .flag : .environment
            case .defaults: .defaults
            case .cluster: .cluster
            }
        }
    }

    let filePath: String?
    var settings = NodeSettings()
    private(set) var problems: [Problem] = []
    private var origins: [String: Origin] = [:]
    private var invalidKeys: Set<String> = []
    /// The values in the file's section `defaults`.
    private var defaults: [String: JSONValue] = [:]
    /// False if the file could not be parsed completely, in which case missing settings cannot be reported.
    private(set) var isFullyParsed = true

    init(source: String?) { self.filePath = source }

    var layers: [String: SettingOrigin] { origins.mapValues(\.layer) }

    /// Whether any layer sets `path`, even to an invalid value.
    func isSpecified(_ path: String) -> Bool { origins[path] != nil }

    /// Whether no error has been recorded for `path`. True for a key that keeps its default.
    func isValid(_ path: String) -> Bool { !invalidKeys.contains(path) }

    /// Records an error for `path`, at the location where it was set.
    mutating func recordError(_ path: String, _ message: String) {
        invalidKeys.insert(path)
        problems.append(makeProblem(path, message))
    }

    mutating func recordWarning(_ path: String, _ message: String) {
        settings.warnings.append(makeProblem(path, message).description)
    }

    private func makeProblem(_ path: String, _ message: String) -> Problem {
        switch origins[path] {
        case .file(let place), .defaults(let place):
            Problem(source: filePath, place: place, key: path, message: message)
        case .flag(let name): Problem(key: name, message: message)
        case .cluster, nil: Problem(key: path, message: message)
        }
    }

    /// Records an error that makes the whole file unusable.
    mutating func recordFileError(_ message: String) {
        isFullyParsed = false
        problems.append(Problem(source: filePath, message: message))
    }
}

// MARK: Applying the file and the flags

extension SettingsDraft {
    mutating func apply(file bytes: [UInt8]) {
        let (document, faults) = JSONReader.read(bytes)
        problems += faults.map { Problem(source: filePath, place: $0.location, message: $0.message) }
        isFullyParsed = document != nil
        guard let document else { return }
        guard case .object(let members) = document.content else {
            return recordFileError("must be a JSON object, is \(document.content.displayText)")
        }
        for member in members where member.name != "defaults" { apply(member, isDefault: false) }
        for member in members where member.name == "defaults" {
            for inner in section(member) { apply(inner, isDefault: true) }
        }
    }

    private mutating func apply(_ member: JSONMember, isDefault: Bool) {
        guard Self.sectionNames.contains(member.name) else {
            return apply(member, path: member.name, isTop: true, isDefault: isDefault)
        }
        for inner in section(member) {
            apply(inner, path: "\(member.name).\(inner.name)", isTop: false, isDefault: isDefault)
        }
    }

    private mutating func section(_ member: JSONMember) -> [JSONMember] {
        switch member.value.content {
        case .null: return []
        case .object(let members): return members
        case .bool, .number, .string, .array:
            isFullyParsed = false
            let message = "must be an object, is \(member.value.content.displayText)"
            problems.append(Problem(source: filePath, place: member.value.location, key: member.name, message: message))
            return []
        }
    }

    private mutating func apply(_ member: JSONMember, path: String, isTop: Bool, isDefault: Bool) {
        guard let key = SettingKey.named(path), isTop != path.contains(".") else {
            problems.append(
                Problem(
                    source: filePath,
                    place: member.location,
                    key: printableKey(path),
                    message: unknownKeyMessage(path, isTop: isTop)
                )
            )
            return
        }
        guard !member.value.content.isNull else { return }
        var unused: NodeSettings = NodeSettings()
        if isDefault { defaults[path] = member.value } else { origins[path] = .file(member.value.location) }
        for fault in isDefault ? key.decode(member.value, &unused) : key.decode(member.value, &settings) {
            invalidKeys.insert(path)
            let name = ([path] + (fault.memberName.map { [printableKey($0)] } ?? [])).joined(separator: ".")
            problems.append(Problem(source: filePath, place: fault.location, key: name, message: fault.message))
        }
    }

    private func unknownKeyMessage(_ path: String, isTop: Bool) -> String {
        if isTop, SettingKey.named(path) != nil {
            return "unknown key; a dot stands for a section: {\"limits\": {\"idleMs\": 0}}"
        }
        // Computing a suggestion is slow, so skip it for errors that will not be listed.
        let near =
            problems.count < ConfigProblems.listedProblemsMax
            ? suggestedKey(for: path, among: SettingKey.all.map(\.path) + (isTop ? Self.sectionNames : [])) : nil
        return near.map { "unknown key; did you mean \"\($0)\"?" }
            ?? "unknown key; Docs/Configuration.md lists them all"
    }

    mutating func apply(_ environment: EnvironmentVariables) {
        let names = Set(SettingKey.all.map(\.variableName))
        // `DDBNODE_CLUSTER_SECRET_FILE` is the file form of `cluster.secret`, so it does not also set
        // `cluster.secretFile`.
        let fileForms = Set(names.map { $0 + EnvironmentVariables.fileSuffix })
        for key in SettingKey.all where !fileForms.contains(key.variableName) {
            do throws(EnvironmentVariables.Failure) {
                if let (name, text) = try environment.read(key.variableName) { apply(text, from: .flag(name), to: key) }
            } catch {
                origins[key.path] = .flag(error.name)
                recordError(key.path, error.message)
            }
        }
        // Other programs set variables with this prefix too, so an unknown one is reported only if it looks like a
        // typing error.
        for name in environment.names
        where name.hasPrefix(EnvironmentVariables.settingPrefix) && !names.contains(name) && !fileForms.contains(name) {
            let short = { (name: String) in String(name.dropFirst(EnvironmentVariables.settingPrefix.count)) }
            guard let near = suggestedKey(for: short(name), among: names.sorted().map(short)) else { continue }
            settings.warnings.append(
                "\(name): unknown variable; did you mean \(EnvironmentVariables.settingPrefix)\(near)?"
            )
        }
    }

    private mutating func apply(_ text: String, from origin: Origin, to key: SettingKey) {
        origins[key.path] = origin
        invalidKeys.remove(key.path)
        var firstFaults: [SettingKey.ValueError] = []
        for value in EnvironmentVariables.readings(of: text) {
            let faults = key.decode(value, &settings)
            if faults.isEmpty { return }
            if firstFaults.isEmpty { firstFaults = faults }
        }
        for fault in firstFaults {
            recordError(key.path, (fault.memberName.map { printableKey($0) + ": " } ?? "") + fault.message)
        }
    }

    mutating func apply(_ flags: CommandLineFlags) {
        for key in SettingKey.all {
            guard let flag = key.flag, let text = flags[keyPath: flag.valueKeyPath] else { continue }
            origins[key.path] = .flag(flag.name)
            invalidKeys.remove(key.path)
            let isNumber: Bool = key.parsesFlagAsNumber && Int(text) != nil
            let content: JSONValue.Content =
                flag.isSwitch ? .bool(text == "true") : isNumber ? .number(text) : .string(text)
            for fault in key.decode(JSONValue(content: content, location: TextLocation(line: 1, column: 1)), &settings)
            {
                recordError(key.path, fault.message)
            }
        }
    }

    /// Gives each key that is still unset the cluster's value, or else that of the section `defaults`.
    mutating func applyLowerLayers(cluster: [String: String]) {
        let repository: String? = cluster[ClusterKeys.repository]
        let hasOtherRepository: Bool = settings.backup.repository != nil && settings.backup.repository != repository
        let usesRepository: Bool = repository != nil && !hasOtherRepository
        for key in SettingKey.all where !isSpecified(key.path) && key.path != SettingKey.optionsPath {
            let isAccess: Bool = ClusterKeys.backupAccess.contains(key.path)
            let isShared: Bool =
                isAccess ? usesRepository : ClusterKeys.isSettable(key.path) || key.path == ClusterKeys.votes
            if isShared, let text = cluster[key.path], settings.role != .witness || !key.path.hasPrefix("mysql.") {
                apply(text, from: .cluster, to: key)
            } else if let value = defaults[key.path], !isAccess || !usesRepository {
                origins[key.path] = .defaults(value.location)
                _ = key.decode(value, &settings)
            }
        }
        if settings.role != .witness, settings.database.mode == .private { mergeOptions(cluster) }
    }

    /// Each layer overrides single options of those below it.
    private mutating func mergeOptions(_ cluster: [String: String]) {
        var initial: NodeSettings = NodeSettings()
        if let value = defaults[SettingKey.optionsPath] {
            _ = SettingKey.named(SettingKey.optionsPath)?.decode(value, &initial)
        }
        var shared: [DatabaseOption] = []
        for (key, value) in cluster.sorted(by: <) {
            guard let name = ClusterKeys.option(in: key) else { continue }
            if let refusal = ClusterKeys.refusal(of: key, value: value) { problems.append(Problem(message: refusal)) }
            shared.append(DatabaseOption(name: name, value: value))
        }
        let stack: [([DatabaseOption], Origin?)] = [
            (initial.database.options, defaults[SettingKey.optionsPath].map { .defaults($0.location) }),
            (shared, .cluster), (settings.database.options, origins[SettingKey.optionsPath]),
        ]
        settings.database.options = stack.reduce([]) { lower, layer in
            let last: [String: DatabaseOption] = Dictionary(layer.0.map { ($0.plainName, $0) }) { $1 }
            // The server combines the flags of several such options.
            return lower.filter { last[$0.plainName] == nil || FlagSet.variableNames.contains($0.plainName) }
                + layer.0.filter { last[$0.plainName] == $0 || DatabaseOption.additiveNames.contains($0.plainName) }
        }
        for (options, origin) in stack {
            for option in options { origins[ClusterKeys.optionPrefix + option.plainName] = origin }
        }
    }

    private static let sectionNames = Set(
        SettingKey.all.compactMap { $0.path.firstIndex(of: ".").map($0.path.prefix(upTo:)).map(String.init) }
    )
    .sorted()
}

/// Formats a key for display, quoting it unless it is short, printable ASCII without spaces.
private func printableKey(_ name: String) -> String {
    let isPlain =
        name.utf8.count <= 80 && name.unicodeScalars.allSatisfy { $0.isASCII && $0.value > 0x20 && $0.value != 0x7F }
    return isPlain ? name : quoted(name)
}
