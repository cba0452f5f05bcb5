import ByteCoding
import ClusterModel

extension BlockingConnection {
    /// Parses a statement without running it. Errors about missing objects do not count.
    package func syntaxError(in sql: [UInt8], characterSet: String = "utf8mb4") throws(OperationFailure)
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
            return numbers.contains(error.number) ? error : nil
        }
        return nil
    }
}
