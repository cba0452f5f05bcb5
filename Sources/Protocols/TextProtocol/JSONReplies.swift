import ByteCoding
import ClusterModel
import JSONCoding

/// Encodes replies in the JSON format, one per line.
enum JSONReplies {
    static func appendOK(_ fields: [ReplyField], to out: inout [UInt8]) {
        out.append(ascii: #"{"ok":{"#)
        for (index, field) in fields.enumerated() {
            if index > 0 { out.append(.comma) }
            switch field {
            case .bareKey(let word):
                append(name: word, to: &out)
                out.append(ascii: "true")
            case .text(let name, let value):
                append(name: name, to: &out)
                append(string: value, to: &out)
            case .number(let name, let value):
                append(name: name, to: &out)
                out.append(decimal: value)
            }
        }
        out.append(ascii: "}}\n")
    }

    /// Appends `,"warnings":…,"gtid":…}`.
    static func appendEnd(of fields: ResultEnd, to out: inout [UInt8]) {
        out.append(ascii: #","warnings":"#)
        out.append(decimal: fields.warningCount)
        if let gtid = fields.position {
            out.append(ascii: #","gtid":"#)
            append(string: gtid.description, to: &out)
        }
        if fields.hasMoreResults { out.append(ascii: #","more":1"#) }
        out.append(ascii: "}")
    }

    /// Appends `"error":{…}`.
    static func append(_ error: ReplyError, to out: inout [UInt8]) {
        out.append(ascii: #""error":{"code":"#)
        switch error.code {
        case .database(let number): out.append(decimal: UInt64(number))
        case .node(let code): append(string: code.rawValue, to: &out)
        }
        out.append(ascii: #","state":"#)
        append(string: error.sqlState, to: &out)
        out.append(ascii: #","message":"#)
        var message: [UInt8] = []
        message.append(oneLine: error.message)
        message.withUnsafeBytes { JSON.append(string: $0, to: &out) }
        out.append(ascii: "}")
    }

    static func appendColumnHeader(_ columns: [Column], to out: inout [UInt8]) {
        out.append(ascii: #"{"columns":["#)
        for (index, column) in columns.enumerated() {
            out.append(ascii: index == 0 ? #"{"name":"# : #",{"name":"#)
            column.name.withUnsafeBytes { JSON.append(string: $0, to: &out) }
            out.append(ascii: #","type":"#)
            append(string: column.type.rawValue, to: &out)
            if column.type.jsonForm == .base64 { out.append(ascii: #","encoding":"base64""#) }
            out.append(ascii: "}")
        }
        out.append(ascii: #"],"rows":["#)
    }

    /// Appends one value of a row. Nil represents NULL.
    static func append(_ bytes: UnsafeRawBufferPointer?, as form: ColumnType.JSONForm, to out: inout [UInt8]) {
        guard let bytes else { return out.append(ascii: "null") }
        switch form {
        case .number: JSON.append(number: bytes, to: &out)
        case .bits: append(bits: bytes, to: &out)
        case .string: JSON.append(string: bytes, to: &out)
        case .base64:
            out.append(.quote)
            Base64.append(bytes, to: &out)
            out.append(.quote)
        }
    }

    /// Returns the number of leading bytes of a partial value that can be encoded before the rest arrives.
    static func encodablePrefixLength(of bytes: UnsafeRawBufferPointer, as form: ColumnType.JSONForm) -> Int {
        switch form {
        case .number, .bits: 0
        case .string: JSON.completeUTF8Length(of: bytes)
        case .base64: bytes.count - bytes.count % 3
        }
    }

    /// Appends a chunk of a quoted value. The caller writes the quotes.
    static func append(part bytes: UnsafeRawBufferPointer, as form: ColumnType.JSONForm, to out: inout [UInt8]) {
        if form == .base64 { Base64.append(bytes, to: &out) } else { JSON.append(within: bytes, to: &out) }
    }

    /// A BIT value has at most 64 bits, so it fits in a `UInt64`.
    private static func append(bits bytes: UnsafeRawBufferPointer, to out: inout [UInt8]) {
        out.append(decimal: bytes.reduce(0) { $0 << 8 | UInt64($1) })
    }

    private static func append(name: String, to out: inout [UInt8]) {
        append(string: name, to: &out)
        out.append(ascii: ":")
    }

    private static func append(string: String, to out: inout [UInt8]) {
        var string = string
        string.withUTF8 { JSON.append(string: UnsafeRawBufferPointer($0), to: &out) }
    }
}
