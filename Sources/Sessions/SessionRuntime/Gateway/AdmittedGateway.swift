/// A gateway whose sessions the master accepts.
package struct AdmittedGateway: Sendable {
    let instance: String
    let name: String
    let slot: UInt32
    /// Nil if the cluster has no secret.
    let keyID: String?

    package init(instance: String, name: String, slot: UInt32, keyID: String?) {
        self.instance = instance
        self.name = name
        self.slot = slot
        self.keyID = keyID
    }
}
