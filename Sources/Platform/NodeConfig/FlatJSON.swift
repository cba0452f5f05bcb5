/// Parses a JSON object that has only scalar values.
package enum FlatJSON {
    /// Returns the non-null members as strings, or nil if the input is not such an object.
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
}
