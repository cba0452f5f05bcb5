package import BlockingClient
import ByteCoding
import CZstd
import Digests
package import NodeConfig
import SystemIO

/// A cluster's backups in a store. It compresses and encrypts objects. `Docs/Internals/Formats.md` describes the
/// format.
package struct Repository: Sendable {
    package enum Format: String, Sendable {
        /// Release 0.2.0 reads only this format, which overwrites a state object and has one level of segments.
        case first = "1"
        case second = "2"
    }

    /// The header that an empty repository gets.
    package struct Founder {
        let name: String
        let id: String
        package init(name: String, id: String) {
            self.name = name
            self.id = id
        }
    }

    /// This object announces format 2 in a store that does not let the header be replaced.
    private static let upgradeMarkerName: String = "ddbnode-repository.2"

    package let location: String
    /// The random ID that a cluster and all clusters restored from it share.
    package let clusterID: String
    package private(set) var format: Format
    package var cache: DownloadCache?
    private let header: [String: String]
    private let clusterName: String
    private let store: any ObjectStore
    private let cipher: AuthenticatedCipher?

    /// - Parameter founder: without it, an empty repository is an error with the fault `missing`.
    package init(_ settings: BackupSettings, founder: Founder? = nil, onTrouble: @escaping TroubleHandler)
        throws(OperationFailure)
    {
        let location: String = settings.repository ?? ""
        let store: any ObjectStore = try makeStore(settings, onTrouble: onTrouble)
        try self.init(store, location: location, key: try settings.keyFile.map(readBackupSecret), founder: founder)
    }

    init(_ store: any ObjectStore, location: String, key: Secret?, founder: Founder?) throws(OperationFailure) {
        func derived(_ key: [UInt8]?, _ purpose: String) -> [UInt8]? {
            key.map { Digests.hmacSHA256(key: $0, Array("ddbnode backup \(purpose)".utf8)) }
        }
        func check(_ key: [UInt8]?, _ id: String) -> String { derived(key, "check \(id)").map(Hex.encode) ?? "none" }
        if let key, key.untrimmedBytes.count < 16 {
            throw OperationFailure("the backup key must have at least 16 bytes; create one with openssl rand -hex 32")
        }
        var found: [UInt8]? = try store.find(repositoryHeaderName)
        if found == nil, let founder {
            found = Fields.encode([
                "format": Format.second.rawValue, "cluster": founder.name, "id": founder.id,
                "key": check(key?.bytes, founder.id),
            ])
            try store.put(repositoryHeaderName, found ?? [])
        }
        guard let header = found.map(Fields.decode) else {
            throw OperationFailure(
                .missing,
                "\(location) is not a backup repository: it has no object \(repositoryHeaderName)"
            )
        }
        guard let stated = header["format"].flatMap(Format.init), let id = header["id"], let name = header["cluster"],
            !name.contains("/"), let expected = header["key"]
        else {
            throw OperationFailure(
                "\(repositoryHeaderName) in \(location) is damaged, or has the format of a later release"
            )
        }
        guard let fitting = [key?.bytes, key?.untrimmedBytes].first(where: { check($0, id) == expected }) else {
            let reason: String =
                expected == "none"
                ? "is not encrypted; give no key, or use a new repository"
                : key == nil ? "is encrypted; give its key file" : "has another key"
            throw OperationFailure("the repository \(location) \(reason)")
        }
        self.store = store
        self.location = location
        self.header = header
        format = stated
        if stated == .first, try store.get(Self.upgradeMarkerName) != nil { format = .second }
        clusterID = id
        clusterName = "cluster-" + name
        cipher = derived(fitting, "key 1").map(AuthenticatedCipher.init)
    }

    /// Announces format 2, so that release 0.2.0 refuses the repository instead of restoring only a part of it.
    mutating func upgrade() throws(OperationFailure) {
        guard format == .first else { return }
        let upgraded: [UInt8] = Fields.encode(header.merging(["format": Format.second.rawValue]) { $1 })
        do throws(OperationFailure) { try store.put(repositoryHeaderName, upgraded) } catch {
            guard error.objectFault == .refused else { throw error }
            try store.put(Self.upgradeMarkerName, upgraded)
        }
        format = .second
    }

    /// Throws unless the store still has the header, which every restore needs.
    package func requireHeader() throws(OperationFailure) {
        guard try store.find(repositoryHeaderName).map(Fields.decode)?["id"] == clusterID else {
            throw OperationFailure(.missing, "the repository \(location) has disappeared; check that it is mounted")
        }
    }

    // MARK: Listings

    var recheckPausesMs: [Int] { store.recheckPausesMs }

    /// Returns the next names of a directory, which are none only at its end.
    func page(of directory: String, after name: String) throws(OperationFailure) -> (names: [String], isLast: Bool) {
        var token: String?
        while true {
            let page: ObjectPage = try store.list(path(directory), after: name, continuing: token)
            let names: [String] = page.names.filter { $0 > name }
            guard names.isEmpty, let next = page.next else { return (names, page.next == nil) }
            token = next
        }
    }

    func list(_ directory: String, after name: String = "") throws(OperationFailure) -> [String] {
        var names: Set<String> = []
        var token: String?
        repeat {
            let page: ObjectPage = try store.list(path(directory), after: name, continuing: token)
            names.formUnion(page.names.filter { $0 > name })
            token = page.next
        } while token != nil
        return names.sorted()
    }

    /// Merges several listings, for a decision that an omitted name would change.
    func listRepeatedly(_ directory: String, after name: String = "", isOnePage: Bool = false) throws(OperationFailure)
        -> [String]
    {
        let listings: [[String]] = try (0..<3).concurrentMap { _ throws(OperationFailure) in
            isOnePage ? try page(of: directory, after: name).names : try list(directory, after: name)
        }
        return Set(listings.joined()).sorted()
    }

    // MARK: Objects

    private func path(_ name: String) -> String { name.isEmpty ? clusterName : "\(clusterName)/\(name)" }

    func remove(_ name: String) throws(OperationFailure) { try store.remove(path(name)) }

    /// The first name goes alone, so that a store that refuses deletions gets only one request.
    func remove(_ names: [String]) throws(OperationFailure) {
        if let first = names.first { try remove(first) }
        try names.dropFirst().overlapping(8) { name throws(OperationFailure) in try remove(name) }
    }

    /// Removes a directory that contains only objects.
    func removeAll(in directory: String) throws(OperationFailure) {
        try remove(try list(directory).map { "\(directory)/\($0)" })
        try remove(directory)
    }

    /// Returns the stored size.
    @discardableResult func write(_ name: String, _ bytes: ArraySlice<UInt8>) throws(OperationFailure) -> Int {
        let context: OpaquePointer? = ZSTD_createCCtx()
        defer { ZSTD_freeCCtx(context) }
        ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, 1)
        ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1)
        let frame: [UInt8] = [UInt8](unsafeUninitializedCapacity: ZSTD_compressBound(bytes.count)) { output, count in
            let size: Int = bytes.withUnsafeBytes {
                ZSTD_compress2(context, output.baseAddress, output.count, $0.baseAddress, $0.count)
            }
            count = ZSTD_isError(size) == 0 ? size : 0
        }
        guard !frame.isEmpty, let object = cipher.map({ $0.seal(frame, context: name) }) ?? frame else {
            throw OperationFailure("\(name) cannot be compressed or encrypted")
        }
        try store.put(path(name), object)
        return object.count
    }

    /// Returns nil if the store says repeatedly that the object does not exist.
    func readIfPresent(_ name: String) throws(OperationFailure) -> [UInt8]? {
        if let bytes = cache?.object(name).flatMap({ contents(of: $0, named: name) }) { return bytes }
        // A gateway can also cut a reply short, so a damaged object is fetched once more.
        for _ in 0..<2 {
            guard let object = try store.find(path(name)) else { return nil }
            guard let bytes = contents(of: object, named: name) else { continue }
            cache?.keep(object, as: name)
            return bytes
        }
        throw OperationFailure(.damaged, "the object \(path(name)) in \(location) is truncated or altered")
    }

    private func contents(of object: [UInt8], named name: String) -> [UInt8]? {
        guard let frame = cipher.map({ $0.open(object, context: name) }) ?? object,
            let size = Int(exactly: ZSTD_getFrameContentSize(frame, frame.count)), size <= objectBytesMax
        else { return nil }
        var status: Int = 0
        let bytes: [UInt8] = [UInt8](unsafeUninitializedCapacity: size) { output, count in
            status = ZSTD_decompress(output.baseAddress, size, frame, frame.count)
            count = status == size ? size : 0
        }
        return status == size ? bytes : nil
    }

    func read(_ name: String) throws(OperationFailure) -> [UInt8] {
        guard let bytes = try readIfPresent(name) else {
            throw OperationFailure(.missing, "the object \(path(name)) is missing from \(location)")
        }
        return bytes
    }

    func write(_ name: String, fields: [String: String]) throws(OperationFailure) {
        try write(name, Fields.encode(fields)[...])
    }

    func fields(_ name: String) throws(OperationFailure) -> [String: String]? {
        try readIfPresent(name).map(Fields.decode)
    }
}

extension ObjectStore {
    /// Asks repeatedly before it believes that an object is absent.
    func find(_ name: String) throws(OperationFailure) -> [UInt8]? {
        for pauseMs in [0] + recheckPausesMs {
            SystemThread.pause(milliseconds: pauseMs)
            if let object = try get(name) { return object }
        }
        return nil
    }
}
