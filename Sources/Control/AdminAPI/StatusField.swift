package import ClusterModel

/// One row of `.status`. Its name is a released interface.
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

    package init(_ name: String, value: Value) { (self.name, self.value) = (name, value) }
    package init(_ name: String, _ text: String) { self.init(name, value: .text(text)) }
    package init(_ name: String, _ position: Position) { self.init(name, value: .position(position)) }
    package init(_ name: String, _ number: some BinaryInteger) { self.init(name, value: .number(Int(clamping: number))) }
}

/// A verdict on a node or its cluster, with sentences for an operator.
package enum Health: Equatable, Sendable {
    /// The text follows "All is well: ".
    case well(String)
    case problem(String)

    /// Scripts rely on the prefix of a good verdict.
    package var text: String {
        switch self {
        case .well(let detail): "All is well: \(detail)"
        case .problem(let sentences): sentences
        }
    }

    package var problem: String? { if case .problem(let sentences) = self { sentences } else { nil } }
}
