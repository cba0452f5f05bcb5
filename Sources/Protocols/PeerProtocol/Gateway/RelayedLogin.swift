package import MySQLProtocol

/// The login of a gateway's client, which the master checks.
package struct RelayedLogin: Equatable, Sendable {
    /// The name in the client's character set.
    package var user: [UInt8]
    /// The seed of the salt that the client has answered. A gateway cannot choose the salt, so it cannot use an answer
    /// that it has overheard.
    package var saltSeed: [UInt8]
    /// The client's `mysql_native_password` response. Nil if the client has begun with another plugin.
    package var answer: [UInt8]?
    package var attributes: [UInt8] = []
    /// The hash of the certificate that the gateway has presented to the client. Empty if there is none.
    package var certificateHash: [UInt8] = []
    package var options: LoginOptions

    package init(user: [UInt8], saltSeed: [UInt8], answer: [UInt8]?, options: LoginOptions) {
        self.user = user
        self.saltSeed = saltSeed
        self.answer = answer
        self.options = options
    }

    func encode(into frame: inout [UInt8]) {
        frame.append(answer == nil ? 0 : 1)
        for field in [user, saltSeed, answer ?? [], attributes, certificateHash] { frame.append(lengthEncoded: field) }
        ForwardedRequest.loginOptions(options, isDriver: true).encodeFrame(into: &frame)
    }

    init?(_ reader: inout PayloadReader) throws(TruncatedPayloadError) {
        let hasAnswer: Bool = try reader.integer(UInt8.self) != 0
        user = [UInt8](try reader.lengthEncodedString())
        saltSeed = [UInt8](try reader.lengthEncodedString())
        let response: [UInt8] = [UInt8](try reader.lengthEncodedString())
        answer = hasAnswer ? response : nil
        attributes = [UInt8](try reader.lengthEncodedString())
        certificateHash = [UInt8](try reader.lengthEncodedString())
        guard try reader.integer(UInt8.self) == ForwardedRequest.Kind.loginOptions.rawValue,
            case .loginOptions(let options, _)? = try ForwardedRequest.readLoginOptions(&reader)
        else { return nil }
        self.options = options
    }
}
