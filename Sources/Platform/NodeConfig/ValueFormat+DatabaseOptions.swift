import ClusterModel
import JSONCoding

extension ValueFormat<[DatabaseOption]> {
    /// An object of mariadbd options that the node does not manage itself, such as `{"innodb_buffer_pool_size": "1G"}`.
    static var databaseOptions: Self {
        Self(
            validValuesDescription: "an object of mariadbd options, up to \(optionsMax)",
            parse: { json in
                guard case .object(let members) = json.content, members.count <= optionsMax else { return .wrongFormat }
                var options: [DatabaseOption] = []
                var faults: [MemberError] = []
                for member in members where !member.value.content.isNull {
                    let name = String(member.name.map { $0 == "-" ? "_" : $0 })
                    let value = optionValue(member.value.content)
                    let rule = OptionRules.refusal(of: DatabaseOption(name: name, value: value ?? ""))
                    let refused = refusal(ofName: name) ?? (rule?.preventsStart == true ? rule?.advice : nil)
                    if let message = refused ?? refusal(ofRepeated: name, in: options) {
                        faults.append(MemberError(name: member.name, location: member.location, message: message))
                    } else if let value {
                        options.append(DatabaseOption(name: name, value: value))
                    } else {
                        let message =
                            """
                            must be a text on one line, a number, true or false, is \(member.value.content.displayText)
                            """
                        faults.append(MemberError(name: member.name, location: member.value.location, message: message))
                    }
                }
                return faults.isEmpty ? .value(options) : .invalidMembers(faults)
            },
            format: {
                $0.isEmpty
                    ? nil
                    : $0.map { "\($0.name)=\(isSecretOption($0.name, value: $0.value) ? "(hidden)" : $0.value)" }
                        .joined(separator: " ")
            }
        )
    }

    private static var optionsMax: Int { 200 }

    private static func optionValue(_ content: JSONValue.Content) -> String? {
        switch content {
        case .bool(let value): value ? "ON" : "OFF"
        case .number(let text): text.utf8.count <= 64 ? text : nil
        case .string(let text):
            text.utf8.count <= 4096 && text.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F }) ? text : nil
        case .null, .array, .object: nil
        }
    }

    private static func refusal(ofRepeated name: String, in options: [DatabaseOption]) -> String? {
        options.contains { $0.name == name } ? "is given twice, with - and with _: keep one of the two" : nil
    }

    private static func refusal(ofName name: String) -> String? {
        let letters = name.utf8
        guard (2...64).contains(letters.count), letters.allSatisfy(isNameByte), letters.first != UInt8(ascii: "_")
        else {
            return "an option's name is 2 to 64 small letters, digits, - or _, without the leading --"
        }
        return nil
    }

    private static func isNameByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"): true
        default: false
        }
    }
}

extension JSONValue.Content {
    var isNull: Bool {
        if case .null = self { true } else { false }
    }
}
