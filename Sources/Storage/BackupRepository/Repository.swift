package import BlockingClient
import CZstd
import Digests
package import NodeConfig

/// A cluster's backups in a store. It compresses and encrypts objects. `Docs/Internals/Formats.md` describes the
/// format.
package struct Repository: Sendable {
    private static let headerName: String = "ddbnode-repository"
    private static let format: String = "1"
    /// The number of the failure for a damaged object. No server error has it.
    static let damageNumber: UInt32 = 1

    package let location: String
    /// The random ID that a cluster and all clusters restored from it share.
    package let clusterID: String
    private let clusterName: String
    private let store: any ObjectStore
    private let cipher: AuthenticatedCipher?

    /// - Parameter creatingFor: the cluster for which an empty repository is initialized. Without it, an empty
    ///   repository is an error.
    package init(_ settings: BackupSettings, creatingFor cluster: (name: String, id: String)? = nil)
        throws(OperationFailure)
    {
        let location = settings.repository ?? ""
        let store: any ObjectStore =
            location.hasPrefix("s3://") ? try S3Store(location, settings) : DirectoryStore(root: location)
        try self.init(store, location: location, key: try settings.keyFile.map(Self.readSecret), creatingFor: cluster)
    }

    init(_ store: any ObjectStore, location: String, key: [UInt8]?, creatingFor cluster: (name: String, id: String)?)
        throws(OperationFailure)
    {
        func derived(_ purpose: String, _ id: String) -> [UInt8]? {
            key.map { Digests.hmacSHA256(key: $0, Array("ddbnode backup \(purpose) \(id)".utf8)) }
        }
        if let key, key.count < 16 {
            throw OperationFailure("the backup key must have at least 16 bytes; create one with openssl rand -hex 32")
        }
        if let cluster, try store.get(Self.headerName) == nil {
            let fields = [
                "format": Self.format, "cluster": cluster.name, "id": cluster.id,
                "key": derived("check", cluster.id).map(Digests.hex) ?? "none",
            ]
            try store.put(Self.headerName, Self.encode(fields))
        }
        guard let header = try store.get(Self.headerName).map(Self.decode) else {
            throw OperationFailure("\(location) is not a backup repository: it has no object \(Self.headerName)")
        }
        guard header["format"] == Self.format, let id = header["id"], let name = header["cluster"], !name.contains("/"),
            let check = header["key"]
        else {
            throw OperationFailure("\(Self.headerName) in \(location) is damaged, or has the format of a later release")
        }
        guard check == derived("check", id).map(Digests.hex) ?? "none" else {
            let reason =
                check == "none"
                ? "is not encrypted; give no key, or use a new repository"
                : key == nil ? "is encrypted; give its key file" : "has another key"
            throw OperationFailure("the repository \(location) \(reason)")
        }
        self.store = store
        self.location = location
        clusterID = id
        clusterName = "cluster-" + name
        cipher = derived("key", "1").map(AuthenticatedCipher.init)
    }

    static func readSecret(_ path: String) throws(OperationFailure) -> [UInt8] {
        do throws(SecretFile.Refusal) { return try SecretFile.read(path).bytes } catch {
            throw OperationFailure("a backup key cannot be read: \(error)")
        }
    }

    private static func encode(_ fields: [String: String]) -> [UInt8] {
        Array(fields.sorted(by: <).map { "\($0)=\($1)\n" }.joined().utf8)
    }

    private static func decode(_ bytes: [UInt8]) -> [String: String] {
        let pairs = String(decoding: bytes, as: UTF8.self).split(separator: "\n").map {
            $0.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        }
        return Dictionary(pairs.filter { $0.count == 2 }.map { (String($0[0]), String($0[1])) }) { first, _ in first }
    }

    // MARK: Objects

    func list(_ directory: String) throws(OperationFailure) -> [String] {
        try store.list(directory.isEmpty ? clusterName : "\(clusterName)/\(directory)")
    }
    func remove(_ name: String) throws(OperationFailure) { try store.remove("\(clusterName)/\(name)") }

    /// Removes a directory that contains only objects.
    func removeAll(in directory: String) throws(OperationFailure) {
        for name in try list(directory) { try remove("\(directory)/\(name)") }
        try remove(directory)
    }

    /// Returns the stored size.
    @discardableResult func write(_ name: String, _ bytes: ArraySlice<UInt8>) throws(OperationFailure) -> Int {
        let context = ZSTD_createCCtx()
        defer { ZSTD_freeCCtx(context) }
        ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, 1)
        ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1)
        let frame = [UInt8](unsafeUninitializedCapacity: ZSTD_compressBound(bytes.count)) { output, count in
            let size = bytes.withUnsafeBytes {
                ZSTD_compress2(context, output.baseAddress, output.count, $0.baseAddress, $0.count)
            }
            count = ZSTD_isError(size) == 0 ? size : 0
        }
        guard !frame.isEmpty, let object = cipher.map({ $0.seal(frame, context: name) }) ?? frame else {
            throw OperationFailure("\(name) cannot be compressed or encrypted")
        }
        try store.put("\(clusterName)/\(name)", object)
        return object.count
    }

    func readIfPresent(_ name: String) throws(OperationFailure) -> [UInt8]? {
        guard let object = try store.get("\(clusterName)/\(name)") else { return nil }
        var damaged = OperationFailure("the object \(clusterName)/\(name) in \(location) is truncated or altered")
        damaged.number = Self.damageNumber
        guard let frame = cipher.map({ $0.open(object, context: name) }) ?? object,
            let size = Int(exactly: ZSTD_getFrameContentSize(frame, frame.count)), size <= objectBytesMax
        else { throw damaged }
        var status = 0
        let bytes = [UInt8](unsafeUninitializedCapacity: size) { output, count in
            status = ZSTD_decompress(output.baseAddress, size, frame, frame.count)
            count = status == size ? size : 0
        }
        guard status == size else { throw damaged }
        return bytes
    }

    func read(_ name: String) throws(OperationFailure) -> [UInt8] {
        guard let bytes = try readIfPresent(name) else {
            throw OperationFailure("the object \(clusterName)/\(name) is missing from \(location)")
        }
        return bytes
    }

    func write(_ name: String, fields: [String: String]) throws(OperationFailure) {
        try write(name, Self.encode(fields)[...])
    }
    func fields(_ name: String) throws(OperationFailure) -> [String: String]? {
        try readIfPresent(name).map(Self.decode)
    }

    /// Returns the histories, oldest first.
    ///
    /// - Parameter only: the ID of the one history to open.
    package func histories(only: String? = nil) throws(OperationFailure) -> [History] {
        try list("").filter { only ?? $0 == $0 }.map { id throws(OperationFailure) in try History(self, id: id) }
            .compactMap(\.self)
    }
}

/// Pads a number, so that names sort in its order.
func padded(_ number: some BinaryInteger, _ width: Int) -> String {
    String(repeating: "0", count: max(0, width - "\(number)".count)) + "\(number)"
}
