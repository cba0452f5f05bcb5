/// How the master matches a gateway's client to an account. It takes the gateway's address for the client's, so no
/// local account matches.
package enum GatewayLogins {
    package typealias Account = (user: String, host: String)

    package static func isLocal(_ host: String) -> Bool {
        host == "localhost" || host == "::1" || host.hasPrefix("127.")
    }

    /// Returns the local accounts whose users have no account for one of the addresses.
    package static func unmatched(_ accounts: [Account], gateways addresses: [String]) -> [Account] {
        let hosts: [String: [String]] = Dictionary(grouping: accounts, by: \.user).mapValues { $0.map(\.host) }
        return accounts.filter { user, host in
            isLocal(host) && addresses.contains { address in hosts[user]?.contains { mayMatch($0, address) } != true }
        }
    }

    /// Only the server knows the name of an address, so any name may match.
    private static func mayMatch(_ host: String, _ address: String) -> Bool {
        guard !isLocal(host) else { return false }
        let parts: [UInt32?] = host.split(separator: "/").map(number)
        if parts.count == 2, let network = parts[0], let mask = parts[1] {
            return number(address[...]).map { $0 & mask == network } ?? false
        }
        let isName: Bool = !host.contains(":") && host.contains(where: \.isLetter)
        return host.isEmpty || isName || isLike(Array(host.lowercased())[...], Array(address.lowercased())[...])
    }

    private static func number(_ address: Substring) -> UInt32? {
        let bytes: [UInt8] = address.split(separator: ".").compactMap { UInt8($0) }
        return bytes.count == 4 ? bytes.reduce(0) { $0 << 8 | UInt32($1) } : nil
    }

    /// Follows every prefix of the address that the pattern so far can match.
    private static func isLike(_ pattern: ArraySlice<Character>, _ address: ArraySlice<Character>) -> Bool {
        let ends: Set<Int> = pattern.reduce([0]) { ends, character in
            if character == "%" { return ends.min().map { Set($0...address.count) } ?? [] }
            return Set(
                ends.filter { $0 < address.count && (character == "_" || address[$0] == character) }.map { $0 + 1 }
            )
        }
        return ends.contains(address.count)
    }
}
