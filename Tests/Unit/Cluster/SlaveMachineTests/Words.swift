import ClusterModel

func node(_ number: UInt32) -> NodeID { NodeID(rawValue: number) ?? .unassigned }

/// The position of a transaction that a node has written in the first epoch.
func at(_ sequence: UInt64, by writer: UInt32 = 1) -> Position {
    Position(GTID(domain: 0, server: writer, sequence: sequence))
}
