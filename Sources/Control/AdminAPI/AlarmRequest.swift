package import ClusterModel

/// A request of `ddbnode alarms` or `ddbnode gateway dismiss`. Only `test` may go to another node than the master.
package enum AlarmRequest: Equatable, Codable, Sendable {
    /// The reply has `format` and the hosts `webhook` and `heartbeat`, as far as they are set. It also has `stored` if
    /// that is the given receiver.
    case describe(comparing: AlarmReceiver?)
    /// Nil removes the receiver.
    case store(AlarmReceiver?)
    /// Sends a test alarm to this receiver, or else to the cluster's. A master also has its gateways send one, and
    /// sends a heartbeat. The reply has a failure or an empty text for each sender.
    case test(AlarmReceiver?)
    /// Forgets the missing gateways with this name, address or key, or else all. The reply has their number.
    case dismissGateways(String?)

    var auditText: String? {
        switch self {
        case .describe, .test: nil
        case .store(let receiver): receiver == nil ? "alarms disable" : "alarms enable"
        case .dismissGateways(let name): "gateway dismiss \(name?.prefix(100) ?? "--all")"
        }
    }
}
