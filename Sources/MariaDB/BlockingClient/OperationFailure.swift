/// The reason why a step of a long operation, such as an import or a restore, failed.
package struct OperationFailure: Error, CustomStringConvertible {
    package let description: String
    /// The server's error number, or 0.
    package var number: UInt32 = 0
    /// Whether the same step may succeed later without an operator.
    package var isTransient: Bool = false

    package init(_ description: String) { self.description = description }

    package static func transient(_ description: String) -> OperationFailure {
        var error = OperationFailure(description)
        error.isTransient = true
        return error
    }

    package func adding(_ advice: String) -> OperationFailure {
        var error: OperationFailure = OperationFailure("\(description); \(advice)")
        error.number = number
        return error
    }

    /// Says what has failed, and keeps the number and whether the failure is transient.
    package func explaining(_ step: String) -> OperationFailure {
        var error: OperationFailure = OperationFailure("\(step): \(description)")
        error.number = number
        error.isTransient = isTransient
        return error
    }

    /// Reports an error of another type by its description.
    package static func catching<Value, Failure>(_ body: () throws(Failure) -> Value) throws(OperationFailure) -> Value
    {
        do throws(Failure) { return try body() } catch { throw OperationFailure("\(error)") }
    }
}
