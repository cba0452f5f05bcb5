import ClusterModel
import JSONCoding

/// The format of a setting's value: its JSON parser, its formatter and its description.
struct ValueFormat<Value: Equatable & Sendable>: Sendable {
    enum ParseResult: Sendable {
        case value(Value)
        case wrongFormat
        /// Some members are invalid. Each is reported separately.
        case invalidMembers([MemberError])
    }

    /// An error in one member of a value.
    struct MemberError: Sendable {
        let name: String
        let location: TextLocation
        let message: String
    }

    /// A description of the valid values, used after "must be" in errors and in the documentation.
    let validValuesDescription: String
    var parsesFlagAsNumber = false
    let parse: @Sendable (JSONValue) -> ParseResult
    /// Formats a value. Returns nil if the value is unset.
    let format: @Sendable (Value) -> String?
}

extension ValueFormat {
    /// Creates a format that reports one error for an invalid value, instead of one for each invalid member.
    init(
        _ explanation: String,
        readsNumbers: Bool = false,
        read: @escaping @Sendable (JSONValue.Content) -> Value?,
        write: @escaping @Sendable (Value) -> String?
    ) {
        self.init(
            validValuesDescription: explanation,
            parsesFlagAsNumber: readsNumbers,
            parse: { read($0.content).map(ParseResult.value) ?? .wrongFormat },
            format: write
        )
    }

    /// Returns the same format for an optional setting.
    func optional() -> ValueFormat<Value?> {
        ValueFormat<Value?>(
            validValuesDescription: validValuesDescription,
            parsesFlagAsNumber: parsesFlagAsNumber,
            parse: { json in
                switch parse(json) {
                case .value(let value): .value(value)
                case .wrongFormat: .wrongFormat
                case .invalidMembers(let faults):
                    .invalidMembers(faults.map { .init(name: $0.name, location: $0.location, message: $0.message) })
                }
            },
            format: { $0.flatMap(format) }
        )
    }
}

extension ValueFormat<Int> {
    static func integer(_ range: ClosedRange<Int>, explanation: String? = nil) -> Self {
        Self(
            explanation ?? "\(range.lowerBound) to \(range.upperBound)",
            readsNumbers: true,
            read: { content in
                guard case .number(let text) = content, let value = Int(text), range.contains(value) else { return nil }
                return value
            },
            write: { String($0) }
        )
    }
}

extension ValueFormat<Bool> {
    static var boolean: Self {
        Self(
            "true or false",
            read: { content in
                guard case .bool(let value) = content else { return nil }
                return value
            },
            write: { String($0) }
        )
    }
}

extension ValueFormat<String> {
    /// A string for which the predicate `holds` returns true.
    static func text(_ explanation: String, where holds: @escaping @Sendable (String) -> Bool) -> Self {
        Self(
            explanation,
            read: { content in
                guard case .string(let text) = content, holds(text) else { return nil }
                return text
            },
            write: { $0 }
        )
    }

    /// A file or directory path. Relative paths are resolved against the working directory.
    static var path: Self {
        text("a path of 1 to 4095 bytes") { (1...4095).contains($0.utf8.count) && !$0.utf8.contains(0) }
    }
}

extension ValueFormat<SecretInFile> {
    static var secretInFile: Self {
        let path = ValueFormat<String>.path
        return Self(
            path.validValuesDescription,
            read: { content in
                guard case .string(let text) = content, (1...4095).contains(text.utf8.count), !text.utf8.contains(0)
                else { return nil }
                return SecretInFile(path: text)
            },
            write: { $0.path }
        )
    }
}

extension ValueFormat<CommitAcks> {
    static var acks: Self {
        Self(
            "0 to \(CommitAcks.slavesMax), or \"majority\"",
            readsNumbers: true,
            read: { content in
                switch content {
                case .number(let text):
                    Int(text).flatMap { (0...CommitAcks.slavesMax).contains($0) ? .slaves($0) : nil }
                case .string("majority"): .majority
                default: nil
                }
            },
            write: { acks in
                switch acks {
                case .automatic: nil
                case .slaves(let count): "\(count)"
                case .majority: "\"majority\""
                }
            }
        )
    }
}

extension ValueFormat<NodeID> {
    static var nodeID: Self {
        Self(
            "1 to 254",
            readsNumbers: true,
            read: { content in
                guard case .number(let text) = content else { return nil }
                return NodeID(text).flatMap { $0 <= .max ? $0 : nil }
            },
            write: { $0.description }
        )
    }
}

extension ValueFormat<NodeAddress> {
    /// A `host:port` address. `port` includes 0 only if the system may choose the port.
    static func address(explanation: String, port: PartialRangeFrom<UInt16>) -> Self {
        Self(
            explanation,
            read: { content in
                guard case .string(let text) = content, text.utf8.count <= 300, let address = NodeAddress(text) else {
                    return nil
                }
                return port.contains(address.port) ? address : nil
            },
            write: { $0.description }
        )
    }
}

extension ValueFormat<[NodeAddress]> {
    static var addressList: Self {
        Self(
            "a list of up to 32 different host:port",
            read: { content in
                guard case .array(let values) = content, values.count <= 32 else { return nil }
                let addresses = values.compactMap { value -> NodeAddress? in
                    guard case .string(let text) = value.content, text.utf8.count <= 300,
                        let address = NodeAddress(text)
                    else { return nil }
                    return address.port > 0 && !address.isWildcard ? address : nil
                }
                return Set(addresses).count == values.count ? addresses : nil
            },
            write: { $0.isEmpty ? nil : $0.map(\.description).joined(separator: ", ") }
        )
    }
}

extension ValueFormat<ListenMode> {
    private static var addressesMax: Int { 16 }

    static var listenMode: Self {
        Self(
            "host:port or :port, a list of up to \(addressesMax) of them, or \"off\"",
            read: { content in
                let texts: [JSONValue.Content]
                switch content {
                case .string("off"): return .off
                case .string: texts = [content]
                case .array(let values) where (1...addressesMax).contains(values.count): texts = values.map(\.content)
                default: return nil
                }
                let addresses = texts.compactMap { text -> NodeAddress? in
                    guard case .string(let text) = text, text.utf8.count <= 300 else { return nil }
                    // The validation replaces the empty host.
                    return text.hasPrefix(":")
                        ? UInt16(text.dropFirst()).map { NodeAddress(host: "", port: $0) } : NodeAddress(text)
                }
                return addresses.count == texts.count ? .addresses(addresses) : nil
            },
            write: { listening in
                switch listening {
                case .automatic: nil
                case .off: "off"
                case .addresses(let addresses): addresses.map(\.description).joined(separator: ", ")
                }
            }
        )
    }
}

extension ValueFormat<[String]> {
    private static var namesMax: Int { 100 }

    /// A shell line or an argument list. The command is never displayed, because it may contain a secret such as a
    /// webhook URL.
    static var command: Self {
        Self(
            "a line for /bin/sh, or a list of a program and its arguments",
            read: { content in
                let parts: [JSONValue.Content]
                switch content {
                case .string: parts = [.string("/bin/sh"), .string("-c"), content]
                case .array(let values) where values.count <= namesMax: parts = values.map(\.content)
                default: return nil
                }
                let words = parts.compactMap { part -> String? in
                    guard case .string(let text) = part, text.utf8.count <= 4096, !text.utf8.contains(0) else {
                        return nil
                    }
                    return text
                }
                return words.count == parts.count ? words : nil
            },
            write: { $0.isEmpty ? nil : "(hidden)" }
        )
    }

    static var nameList: Self {
        Self(
            "a list of up to \(namesMax) names",
            read: { content in
                guard case .array(let values) = content, values.count <= namesMax else { return nil }
                let names = values.compactMap { value -> String? in
                    guard case .string(let text) = value.content, (1...200).contains(text.utf8.count) else {
                        return nil
                    }
                    return text
                }
                return names.count == values.count ? names : nil
            },
            write: { $0.isEmpty ? nil : $0.joined(separator: ", ") }
        )
    }
}

extension ValueFormat<[String: String]> {
    private static var tagsMax: Int { 64 }

    static var tags: Self {
        Self(
            "an object of up to \(tagsMax) texts, numbers or booleans",
            read: { content in
                guard case .object(let members) = content, members.count <= tagsMax else { return nil }
                var tags: [String: String] = [:]
                for member in members {
                    switch member.value.content {
                    case .string(let text), .number(let text): tags[member.name] = text
                    case .bool(let value): tags[member.name] = String(value)
                    case .null, .array, .object: return nil
                    }
                }
                return tags
            },
            write: { $0.isEmpty ? nil : $0.map { "\($0)=\($1)" }.sorted().joined(separator: " ") }
        )
    }
}

extension ValueFormat<Secret> {
    static func secret(_ bytes: ClosedRange<Int>) -> Self {
        Self(
            "a text of \(bytes.lowerBound) to \(bytes.upperBound) bytes",
            read: { content in
                guard case .string(let text) = content, bytes.contains(text.utf8.count) else { return nil }
                return Secret(bytes: Array(text.utf8))
            },
            write: { $0.description }
        )
    }
}

extension ValueFormat where Value: RawRepresentable & CaseIterable, Value.RawValue == String {
    /// The raw value of one of the enum's cases.
    static var enumCase: Self {
        let names = Value.allCases.map { quoted($0.rawValue) }
        return Self(
            names.dropLast().joined(separator: ", ") + " or " + (names.last ?? ""),
            read: { content in
                guard case .string(let text) = content else { return nil }
                return Value(rawValue: text)
            },
            write: { $0.rawValue }
        )
    }
}
