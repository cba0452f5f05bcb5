/// Whether the value of a mariadbd option is a secret, which must stay off command lines, out of backups' manifests,
/// and out of output.
package func isSecretOption(_ option: String, value: String) -> Bool {
    let name: Substring = option.lowercased().replacing("-", with: "_").trimmingPrefix("loose_")
    // The server accepts any unambiguous prefix of a name. With FILE:, the value is the path of the secret.
    if name.hasPrefix("file_key_management_filek") { return !value.isEmpty && !value.hasPrefix("FILE:") }
    let suffixes: [String] = [
        "password", "passwd", "passphrase", "secret", "token", "secret_key", "access_key", "credentials",
    ]
    let isSwitch: Bool = ["", "0", "1", "ON", "OFF", "TRUE", "FALSE"].contains(value.uppercased())
    return !isSwitch && suffixes.contains { name.hasSuffix("_" + $0) }
}
