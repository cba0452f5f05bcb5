/// The fields that row events of all versions share, compressed or not.
///
/// Source: https://mariadb.com/kb/en/rows_event_v1v2-rows_compressed_event_v1/
enum RowEvent {
    enum Kind {
        case write, update, delete

        init?(_ type: EventType) {
            switch type {
            case .writeRowsV1, .writeRowsV2, .writeRowsCompressedV1, .writeRowsCompressedV2: self = .write
            case .updateRowsV1, .updateRowsV2, .updateRowsCompressedV1, .updateRowsCompressedV2: self = .update
            case .deleteRowsV1, .deleteRowsV2, .deleteRowsCompressedV1, .deleteRowsCompressedV2: self = .delete
            default: return nil
            }
        }
    }

    static let flagsOffset: Int = EventHeader.byteCount + 6
    static let statementEndFlag: UInt8 = 0x01
}
