import ClusterHarness

/// No room is left where one node has its data.
struct FillDisk: Blow {
    let disk: SmallDisk

    func strike() throws(Failure) { try disk.fill() }
    func end() { disk.free() }
}
