package import ClusterModel

/// The named locks that a session has held until its master stepped down. The session runs nothing until the next
/// master has accepted its claim.
package struct CarriedLocks: Equatable, Sendable {
    /// A name stands once for each acquisition.
    package let names: [String]
    package let term: MasterTerm

    /// Returns nil unless each name means the same in every character set and `sql_mode`.
    package init?(_ names: [[UInt8]], term: MasterTerm) {
        let arePlain: Bool = names.joined().allSatisfy { (0x20..<0x7f).contains($0) && !"'\\".utf8.contains($0) }
        guard arePlain, !names.isEmpty else { return nil }
        self.names = names.map { String(decoding: $0, as: UTF8.self) }
        self.term = term
    }

    /// The former holders had their locks together, so a claim that would have to wait has lost one.
    package var acquisitions: [[UInt8]] { names.map { Array("SELECT GET_LOCK('\($0)', 0)".utf8) } }
}

package enum LockClaimResult: Sendable {
    case accepted, refused
    case noMaster
}
