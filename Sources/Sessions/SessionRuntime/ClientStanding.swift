/// By what a session may do what it may.
package enum ClientStanding: Equatable, Sendable {
    /// What the database says of its account; everything where clients have none.
    case client
    /// It came by the socket in the data folder, which the node's user and root alone can open.
    case folder
    /// It has shown that it knows the cluster's secret, as nodes do.
    case secret
    /// Its certificate has a name that is in `tls.operators`.
    case certificate(String)

    func word(_ hasAccount: Bool) -> String {
        switch self {
        case .client: hasAccount ? "password" : "nothing"
        case .folder: "folder"
        case .secret: "secret"
        case .certificate: "certificate"
        }
    }
}
