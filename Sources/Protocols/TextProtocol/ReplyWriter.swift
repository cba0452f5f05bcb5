package import ClusterModel

/// Writes replies to a connection's output buffer, in the format that the client selected.
package struct ReplyWriter: Sendable {
    package var format: ReplyFormat

    package init(format: ReplyFormat = .tsv) { self.format = format }

    /// Writes the `OK` reply to a statement that has no result set.
    package func writeOK(_ fields: ResultEnd, into out: inout [UInt8]) {
        switch format {
        case .tsv:
            out.append(ascii: "OK affected=")
            out.append(decimal: fields.affectedRows)
            out.append(ascii: " insert_id=")
            out.append(decimal: fields.insertID)
            TSV.appendEnd(of: fields, to: &out)
        case .json:
            out.append(ascii: #"{"ok":{"affected":"#)
            out.append(decimal: fields.affectedRows)
            out.append(ascii: #","insert_id":"#)
            out.append(decimal: fields.insertID)
            JSONReplies.appendEnd(of: fields, to: &out)
            out.append(ascii: "}\n")
        }
    }

    /// Writes the `OK` reply to a command. Without fields, the reply is a bare `OK`.
    package func writeOK(_ fields: [ReplyField], into out: inout [UInt8]) {
        switch format {
        case .tsv: TSV.appendOK(fields, to: &out)
        case .json: JSONReplies.appendOK(fields, to: &out)
        }
    }

    package func writeError(_ error: ReplyError, into out: inout [UInt8]) {
        switch format {
        case .tsv: TSV.append(error, to: &out)
        case .json:
            out.append(ascii: "{")
            JSONReplies.append(error, to: &out)
            out.append(ascii: "}\n")
        }
    }

    /// Call this only between rows.
    package func endRowsWithError(_ error: ReplyError, into out: inout [UInt8]) {
        switch format {
        case .tsv:
            out.append(ascii: "\\. ")
            TSV.append(error, to: &out)
        case .json:
            out.append(ascii: "],")
            JSONReplies.append(error, to: &out)
            out.append(ascii: "}\n")
        }
    }

    /// Writes the header of a result set. Use the returned writer to finish the result set before writing any other
    /// reply.
    package func beginRows(_ columns: [Column], into out: inout [UInt8]) -> RowsWriter {
        RowsWriter(format: format, columns: columns, into: &out)
    }

}
