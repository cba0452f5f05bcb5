import FoundationEssentials

/// A JSON value for output, and the entry to all other uses of JSON. Object members keep their order, and nil is
/// encoded as null.
package enum JSON: Sendable {
    case text(String?)
    case number(Int?)
    case boolean(Bool)
    case list([JSON])
    case object([(String, JSON)])

    /// Returns a number or a boolean if the text is the canonical form of one, and otherwise the text.
    package init(inferredFrom text: String?) {
        let number = text.flatMap { Int($0) }.flatMap { String($0) == text ? $0 : nil }
        self = number.map { .number($0) } ?? text.flatMap { Bool($0) }.map { .boolean($0) } ?? .text(text)
    }

    /// The value without JSON's quotes. Nil for null, a list or an object.
    package var scalarText: String? {
        switch self {
        case .text(let text): text
        case .number(let number): number.map(String.init)
        case .boolean(let flag): String(flag)
        case .list, .object: nil
        }
    }

    package var encodedText: String { String(decoding: encodedBytes, as: UTF8.self) }

    package var encodedBytes: [UInt8] {
        var out: [UInt8] = []
        write(into: &out)
        return out
    }

    private func write(into out: inout [UInt8]) {
        switch self {
        case .text(nil), .number(nil): out += "null".utf8
        case .text(var text?): text.withUTF8 { JSON.append(string: UnsafeRawBufferPointer($0), to: &out) }
        case .number(let number?): out += String(number).utf8
        case .boolean(let flag): out += String(flag).utf8
        case .list(let values):
            out.append(UInt8(ascii: "["))
            for (index, value) in values.enumerated() {
                if index > 0 { out.append(UInt8(ascii: ",")) }
                value.write(into: &out)
            }
            out.append(UInt8(ascii: "]"))
        case .object(let members):
            out.append(UInt8(ascii: "{"))
            for (index, (name, value)) in members.enumerated() {
                if index > 0 { out.append(UInt8(ascii: ",")) }
                JSON.text(name).write(into: &out)
                out.append(UInt8(ascii: ":"))
                value.write(into: &out)
            }
            out.append(UInt8(ascii: "}"))
        }
    }
}

extension JSON {
    /// Returns the non-null members as text, or nil unless the input is an object of scalar values.
    package static func members(of bytes: [UInt8]) -> [String: String]? {
        let (value, problems) = JSONReader.read(bytes)
        guard problems.isEmpty, case .object(let members)? = value?.content else { return nil }
        var found: [String: String] = [:]
        for member in members {
            switch member.value.content {
            case .string(let text), .number(let text): found[member.name] = text
            case .bool(let flag): found[member.name] = String(flag)
            case .null: break
            case .array, .object: return nil
            }
        }
        return found
    }

    /// Encodes a control message or a file's contents, on one line. The one unlabelled value of an enum's case gets the
    /// name `body`.
    package static func encode(_ value: some Encodable) -> [UInt8] {
        let encoder: JSONEncoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        encoder.keyEncodingStrategy = .custom { Key(renaming: "_0", to: "body", $0) }
        // Only a floating-point number can fail, and no message has one.
        return (try? [UInt8](encoder.encode(value))) ?? []
    }

    package static func line(_ value: some Encodable) -> String { String(decoding: encode(value), as: UTF8.self) }

    /// Returns nil if the input is malformed, or lacks a field that is not optional. Unknown fields are ignored.
    package static func decode<Value: Decodable>(_ bytes: some Collection<UInt8>, as type: Value.Type = Value.self)
        -> Value?
    {
        let decoder: JSONDecoder = JSONDecoder()
        decoder.keyDecodingStrategy = .custom { Key(renaming: "body", to: "_0", $0) }
        return try? decoder.decode(type, from: Data(bytes))
    }

    private struct Key: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }

        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }

        init(renaming old: String, to new: String, _ path: [any CodingKey]) {
            let name: String = path.last?.stringValue ?? ""
            stringValue = name == old ? new : name
        }
    }
}
