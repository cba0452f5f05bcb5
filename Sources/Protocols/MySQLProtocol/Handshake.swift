package import ClusterModel

/// The server's first packet.
///
/// Source: https://mariadb.com/kb/en/connection/#initial-handshake-packet
package struct Greeting: Sendable {
    package static let authPluginName = "mysql_native_password"
    package static let saltBytes = 20

    /// The version string as sent to clients, including any prefix that they expect.
    let serverVersion: String
    let connectionID: UInt32
    package let salt: [UInt8]
    let capabilities: Capabilities
    let collation: UInt8
    let status: ServerStatus

    /// - Parameter salt: 20 random bytes, none of them zero.
    package init(
        serverVersion: String,
        connectionID: UInt32,
        salt: [UInt8],
        capabilities: Capabilities,
        collation: UInt8 = 45,
        status: ServerStatus = .autocommit
    ) {
        precondition(
            salt.count == Self.saltBytes && !salt.contains(0),
            "a salt is \(Self.saltBytes) bytes, none of them zero"
        )
        self.serverVersion = serverVersion
        self.connectionID = connectionID
        self.salt = salt
        self.capabilities = capabilities
        self.collation = collation
        self.status = status
    }

    package var payload: [UInt8] {
        var bytes: [UInt8] = [10]
        bytes.append(nulTerminated: serverVersion.utf8)
        bytes.append(littleEndian: connectionID)
        bytes.append(nulTerminated: salt[..<8])
        bytes.append(littleEndian: UInt16(truncatingIfNeeded: capabilities.rawValue))
        bytes.append(collation)
        bytes.append(littleEndian: status.rawValue)
        bytes.append(littleEndian: UInt16(truncatingIfNeeded: capabilities.rawValue >> 16))
        bytes.append(UInt8(Self.saltBytes + 1))
        bytes.append(contentsOf: repeatElement(0, count: 6))
        bytes.append(
            littleEndian: capabilities.contains(.longPassword)
                ? 0 : UInt32(truncatingIfNeeded: capabilities.rawValue >> 32)
        )
        bytes.append(nulTerminated: salt[8...])
        bytes.append(nulTerminated: Self.authPluginName.utf8)
        return bytes
    }
}

/// Asks a client to authenticate with a different plugin, or with the same plugin and new data.
///
/// Source: https://mariadb.com/kb/en/connection/#authentication-switch-request
package struct AuthSwitch: Sendable, Equatable {
    package var plugin: String
    package var data: [UInt8]

    package init(plugin: String, data: [UInt8]) {
        self.plugin = plugin
        self.data = data
    }

    /// Returns nil if `payload` is a different kind of packet.
    package init?(payload: UnsafeRawBufferPointer) {
        var reader = PayloadReader(payload)
        guard (try? reader.integer(UInt8.self)) == 0xfe, let plugin = try? reader.nulTerminated() else { return nil }
        self.init(plugin: String(decoding: plugin, as: UTF8.self), data: [UInt8](reader.unreadBytes))
    }

    package var payload: [UInt8] {
        var bytes: [UInt8] = [0xfe]
        bytes.append(nulTerminated: plugin.utf8)
        return bytes + data
    }
}

/// The client's response to the server's initial handshake.
///
/// Source: https://mariadb.com/kb/en/connection/#client-handshake-response
package struct HandshakeResponse: Sendable, Equatable {
    package var capabilities: Capabilities
    package var collation: UInt8 = 33
    package var user: [UInt8]
    package var authResponse: [UInt8] = []
    /// The initial database, if the client named one.
    package var database: [UInt8]?
    /// The plugin that produced `auth`, if the client named one.
    package var plugin: [UInt8]?
    /// The client's connection attributes, unparsed.
    package var attributes: [UInt8] = []
    /// Whether the packet is only an SSLRequest. The full response then follows over TLS.
    package private(set) var isSSLRequest = false

    package init(capabilities: Capabilities, user: [UInt8]) {
        self.capabilities = capabilities
        self.user = user
    }

    package init(payload: UnsafeRawBufferPointer) throws(TruncatedPayloadError) {
        var reader = PayloadReader(payload)
        let low = try reader.integer(UInt32.self)
        guard Capabilities(rawValue: UInt64(low)).contains(.protocol41) else { throw TruncatedPayloadError() }
        // Skip the client's maximum packet size.
        _ = try reader.integer(UInt32.self)
        collation = try reader.integer(UInt8.self)
        _ = try reader.bytes(19)
        let high = try reader.integer(UInt32.self)
        let isMariaDB = low & UInt32(Capabilities.longPassword.rawValue) == 0
        capabilities = Capabilities(rawValue: UInt64(low) | (isMariaDB ? UInt64(high) << 32 : 0))
        guard !reader.unreadBytes.isEmpty || !capabilities.contains(.tls) else {
            user = []
            isSSLRequest = true
            return
        }
        user = [UInt8](try reader.nulTerminated())
        if capabilities.contains(.lengthEncodedAuth) {
            authResponse = [UInt8](try reader.lengthEncodedString())
        } else if capabilities.contains(.secureConnection) {
            authResponse = [UInt8](try reader.shortString())
        } else {
            authResponse = [UInt8](try reader.nulTerminated())
        }
        if capabilities.contains(.connectWithDatabase) {
            let name = [UInt8](try reader.nulTerminated())
            database = name.isEmpty ? nil : name
        }
        plugin = capabilities.contains(.pluginAuth) ? [UInt8](try reader.nulTerminated()) : nil
        if capabilities.contains(.connectAttributes), !reader.unreadBytes.isEmpty {
            attributes = [UInt8](try reader.lengthEncodedString())
        }
    }

    /// The SSLRequest payload, which is sent in plaintext before the full response is sent over TLS.
    var sslRequestPayload: [UInt8] {
        var bytes: [UInt8] = []
        bytes.append(littleEndian: UInt32(truncatingIfNeeded: capabilities.rawValue))
        bytes.append(littleEndian: UInt32(1 << 30))
        bytes.append(collation)
        bytes.append(contentsOf: repeatElement(0, count: 19))
        bytes.append(littleEndian: UInt32(truncatingIfNeeded: capabilities.rawValue >> 32))
        return bytes
    }

    package var payload: [UInt8] {
        var bytes = sslRequestPayload
        bytes.append(nulTerminated: user)
        if capabilities.contains(.lengthEncodedAuth) {
            bytes.append(lengthEncoded: authResponse)
        } else {
            bytes.append(UInt8(truncatingIfNeeded: authResponse.count))
            bytes.append(contentsOf: authResponse)
        }
        if capabilities.contains(.connectWithDatabase) { bytes.append(nulTerminated: database ?? []) }
        if capabilities.contains(.pluginAuth) { bytes.append(nulTerminated: plugin ?? []) }
        if capabilities.contains(.connectAttributes) { bytes.append(lengthEncoded: attributes) }
        return bytes
    }
}
