/// A gateway whose sessions the master accepts.
package struct AdmittedGateway: Sendable {
    let instance: String
    let name: String
    let slot: UInt32
    /// Nil if the cluster has no secret.
    let keyID: String?
    /// The host of its logins if it connects through loopback, or nil for `localhost`.
    let address: String?

    package init(instance: String, name: String, slot: UInt32, keyID: String?, address: String?) {
        self.address = address
        self.instance = instance
        self.name = name
        self.slot = slot
        self.keyID = keyID
    }
}
