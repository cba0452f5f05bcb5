import ByteCoding
import ClusterModel

extension BlockingConnection {
    /// Parses a statement without running it. Errors about missing objects do not count.
    ///
    /// - Parameter variables: those whose absence counts too.
    package func syntaxError(in sql: [UInt8], characterSet: String = "utf8mb4", missing variables: Set<String> = [])
        throws(OperationFailure)
        -> OperationFailure?
    {
        // These are a syntax error, and an unknown parser, collation, data type or privilege.
        let numbers: Set<UInt32> = [1064, 1128, 1273, 4161, 1144]
        do throws(OperationFailure) {
            try run(
                "SET @probe = CONVERT(x'\(Hex.encode(sql))' USING \(Quoting.identifier(characterSet)))",
                "PREPARE probe FROM @probe"
            )
        } catch {
            if error.isTransient { throw error }
            let lacksVariable: Bool =
                error.number == 1193 && variables.contains { error.description.lowercased().contains("'\($0)'") }
            return numbers.contains(error.number) || lacksVariable ? error : nil
        }
        return nil
    }
}
