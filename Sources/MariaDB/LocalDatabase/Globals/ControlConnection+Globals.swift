import ClusterModel
import EventLoop
package import MariaDBConnector

@LoopActor extension ControlConnection {
    /// Returns nil if the server has no such global variable.
    package func readGlobal(_ name: String, _ done: @escaping @LoopActor (String?) -> Void) {
        query(
            """
            SELECT GLOBAL_VALUE FROM information_schema.SYSTEM_VARIABLES WHERE VARIABLE_NAME = \
            \(Quoting.stringLiteral(name))
            """
        ) {
            done((try? $0.get())?.firstField)
        }
    }

    /// Returns nil if the server does not answer.
    package func knowsTimeZone(_ zone: String, _ done: @escaping @LoopActor (Bool?) -> Void) {
        query("SELECT CONVERT_TZ('2000-01-01', '+00:00', \(Quoting.stringLiteral(zone))) IS NOT NULL") {
            done((try? $0.get()).map { $0.firstField == "1" })
        }
    }
}
