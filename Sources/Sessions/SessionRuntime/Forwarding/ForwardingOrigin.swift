package import ClusterModel

/// The sender of a forwarded session.
package enum ForwardingOrigin: Equatable {
    case slave(NodeID)
    case gateway(instance: String)
}
