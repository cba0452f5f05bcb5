/// The reason why a step has failed, in words for an operator. An error on which a caller decides has its own type.
package struct StepFailure: Error, Equatable, Sendable, CustomStringConvertible, ExpressibleByStringInterpolation {
    package let description: String

    package init(_ description: String) { self.description = description }
    package init(stringLiteral description: String) { self.description = description }
}

package typealias StepResult = Result<Void, StepFailure>

extension Result {
    /// The error, or nil after a success.
    package var failure: Failure? { if case .failure(let error) = self { error } else { nil } }
}

extension Result where Success == Void {
    package static var succeeded: Result { .success(()) }

    /// Keeps only the description of an error.
    package var asStep: StepResult { mapError { StepFailure("\($0)") } }
}
