package import ClusterModel

/// One row of `.status`. Scripts rely on the row's name, so it must not change.
package struct StatusField: Equatable, Sendable {
    package enum Value: Equatable, Sendable, CustomStringConvertible {
        case number(Int)
        case position(Position)
        case role(ReportedRole)
        case health(Health)
        case text(String)

        package var description: String {
            switch self {
            case .number(let number): "\(number)"
            case .position(let position): "\(position)"
            case .role(let role): role.rawValue
            case .health(let health): health.text
            case .text(let text): text
            }
        }
    }

    package let name: String
    package let value: Value

    package init(_ name: String, value: Value) {
        self.name = name
        self.value = value
    }
    package init(_ name: String, _ text: String) { self.init(name, value: .text(text)) }
    package init(_ name: String, _ position: Position) { self.init(name, value: .position(position)) }
    package init(_ name: String, _ number: some BinaryInteger) {
        self.init(name, value: .number(Int(clamping: number)))
    }
}

/// The health of a node or its cluster, with a message for the operator.
package enum Health: Equatable, Sendable {
    /// The associated text is shown after "All is well: ".
    case healthy(String)
    case problem(String)

    /// The message for the operator. Scripts rely on the prefix "All is well" to detect a healthy node.
    package var text: String {
        switch self {
        case .healthy(let detail): "All is well: \(detail)"
        case .problem(let sentences): sentences
        }
    }

    package var problem: String? { if case .problem(let sentences) = self { sentences } else { nil } }
}
