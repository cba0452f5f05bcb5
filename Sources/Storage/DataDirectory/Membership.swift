package import ClusterModel
package import Consensus
import Glibc
package import SystemIO

/// The member list on this node's disk.
///
/// The file starts with the line `stamp epoch.version`, followed by the `QuorumPolicy`, by the `Split` of a forced
/// promotion, and by `.forced` while it excludes a member. Each node has a line `uuid id address kind`. A node of kind
/// `removed` is never admitted again. The file is replaced atomically. The same text is sent to the other nodes.
package struct Membership: Sendable {
    /// The reason this node cannot use a list.
    package enum Problem: Error, Equatable {
        /// The text is not a member list.
        case unreadable
        /// The file is corrupt, for the given reason.
        case damaged(String)
        case fault(MemberListError)
        case system(SystemError)
    }

    private let path: String
    package private(set) var list = MemberList.unknown
    /// The last rejected list from another node. It arrives repeatedly but is reported only once.
    private var lastRejectedText: String?

    /// Reads the file. Without a file no node is known, unless `isExpected` says that one must exist.
    package init(path: String, own: NodeIdentity, isExpected: Bool = false) throws(MembershipFileError) {
        self.path = path
        do throws(Problem) {
            try read(own, isExpected)
        } catch {
            throw MembershipFileError(path: path, problem: error)
        }
    }

    private mutating func read(_ own: NodeIdentity, _ isExpected: Bool) throws(Problem) {
        let content: TextFile.Content?
        do throws(TextFile.Problem) { content = try TextFile.readChecksummed(path) } catch {
            if case .system(let failure) = error { throw .system(failure) }
            throw .damaged("\(error)")
        }
        switch content {
        case nil: if isExpected, access(setAsideListPath, F_OK) != 0 { throw .damaged("it is gone") }
        case .checked(let text)?: list = try Self.read(text, own)
        case .unchecked(let text)?:
            // Earlier versions wrote no checksum, so truncation shows only as an incomplete last line.
            guard text.last == "\n" else { throw .damaged("its last line is incomplete") }
            guard Self.parse(text) != nil else { throw .damaged("it is not a list of members") }
            list = try Self.read(text, own)
            do throws(SystemError) { try TextFile.replaceChecksummed(path, with: text) } catch { throw .system(error) }
        }
    }

    /// An operator renames the file to this path to have the list bootstrapped again.
    private var setAsideListPath: String { path + ".wrong" }

    package var memberSet: MemberSet { list.memberSet }
    package var removedMembers: [MemberList.RemovedMember] { list.removedMembers }

    /// The UUIDs of the members' data directories.
    package var memberUUIDs: [NodeID: String] {
        Dictionary(memberSet.members.map { ($0.id, $0.uuid) }) { first, _ in first }
    }

    private static func read(_ text: String, _ own: NodeIdentity) throws(Problem) -> MemberList {
        guard let list = parse(text) else { throw .unreadable }
        if let fault = list.validationError(for: own) { throw .fault(fault) }
        return list
    }

    // MARK: Text format

    /// Returns nil if the text is not a list. `MemberList.validationError` checks whether the list is consistent.
    package static func parse(_ text: String) -> MemberList? {
        var stamp = MemberSetStamp(epoch: .first, version: 0)
        var members: [Member] = []
        var removed: [MemberList.RemovedMember] = []
        var isForced = false
        var split: Split?
        var policy: QuorumPolicy = QuorumPolicy()
        for line in text.split(separator: "\n") {

            let words = line.split(separator: " ").map(String.init)
            if words.count == 2, words[0] == "stamp" {
                isForced = words[1].hasSuffix(forcedSuffix)
                guard let found = MemberSetStamp(text: isForced ? words[1].dropLast(forcedSuffix.count) : words[1][...])
                else { return nil }
                stamp = found
                guard let stated = QuorumPolicy(words: words[1].split(separator: ".")) else { return nil }
                policy = stated
                if let text = words[1].split(separator: ".").first(where: { $0.hasPrefix("split") }) {
                    guard let parsed = Split(text: text) else { return nil }
                    split = parsed
                }
                continue
            }
            guard words.count == 3 || words.count == 4, let id = NodeID(words[1]) else { return nil }
            let kind = words.count == 4 ? words[3] : "voter"
            if kind == "removed" {
                removed.append(MemberList.RemovedMember(uuid: words[0], id: id, address: words[2]))
            } else {
                guard let kind = Member.Kind(word: kind), let address = NodeAddress(words[2]) else { return nil }
                members.append(Member(id: id, uuid: words[0], address: address, kind: kind))
            }
        }
        return MemberList(
            MemberSet(stamp: stamp, members: members, policy: policy),
            removed: removed,
            isForced: isForced,
            split: split
        )
    }

    package static func text(_ list: MemberList) -> String {
        let members = list.memberSet.members.map { "\($0.uuid) \($0.id) \($0.address) \($0.kind.nameInFile)\n" }
        let gone = list.removedMembers.map { "\($0.uuid) \($0.id) \($0.address) removed\n" }
        let suffix: String =
            (list.memberSet.policy.words + (list.split.map { [$0.text] } ?? [])).map { "." + $0 }.joined()
            + (list.isFromForcedPromotion ? forcedSuffix : "")
        return "stamp \(list.memberSet.stamp)\(suffix)\n" + (members + gone).joined()
    }

    /// Earlier versions ignore this suffix when they parse the stamp.
    private static let forcedSuffix = ".forced"

    package var text: String { Self.text(list) }

    /// Stores the list durably. If storing fails, the in-memory list is unchanged.
    package mutating func install(_ new: MemberList) throws(SystemError) {
        guard new != list else { return }
        try TextFile.replaceChecksummed(path, with: Self.text(new))
        list = new
        // Rename a list that the operator set aside, so that a missing list file is an error again.
        if rename(setAsideListPath, path + ".before") != 0, errno != ENOENT {
            throw SystemError("rename \(setAsideListPath)")
        }
    }

    /// The decision about a list received from another node.
    package enum OfferDecision: Equatable {
        /// The list is newer and consistent.
        case newer(MemberList)
        /// This node's list is at least as new, or the same list was rejected before.
        case ignored
        case refused(Problem)
    }

    /// - Parameter isFromMaster: Whether the list comes from the master that this node follows. If so, an ordinary list
    ///   replaces one from a forced promotion, even if its stamp is older.
    package mutating func evaluateOffer(_ text: String, to own: NodeIdentity, isFromMaster: Bool = false)
        -> OfferDecision
    {
        do throws(Problem) {
            guard let list = Self.parse(text) else { throw .unreadable }
            let replacesForced =
                isFromMaster && self.list.isFromForcedPromotion
                && (!list.isFromForcedPromotion || list.split?.id != self.list.split?.id)
            // Release 0.3.0 has stored each list without its policy.
            let addsPolicy: Bool =
                list.memberSet.stamp == memberSet.stamp && memberSet.policy.words.isEmpty
                && !list.memberSet.policy.words.isEmpty
            guard replacesForced || addsPolicy || list.memberSet.stamp > memberSet.stamp else { return .ignored }
            if let fault = list.validationError(for: own) { throw .fault(fault) }
            return .newer(list)
        } catch {
            defer { lastRejectedText = text }
            return lastRejectedText == text ? .ignored : .refused(error)
        }
    }
}

extension Member.Kind {
    package var nameInFile: String {
        switch self {
        case .voter: "voter"
        case .learner: "learner"
        case .witness: "witness"
        }
    }

    package init?(word: String) {
        switch word {
        case "voter": self = .voter
        case "learner": self = .learner
        case "witness": self = .witness
        default: return nil
        }
    }
}
