import ClusterModel
import Dispatch
import EventLoop
import LocalDatabase
import MariaDBServer
import NodeConfig
import NodeCore

/// Notices that a package has replaced the programs of the running database with those of another series.
@LoopActor final class ProgramWatch {
    private static let intervalMs: Int = 5000
    private static let queue: DispatchQueue = DispatchQueue(label: "ddbnode.program-watch")

    private let context: NodeContext
    /// The series is asked for again only when the file has changed.
    private var installed: (fileIdentity: String?, series: ServerSeries?) = (nil, nil)

    init(_ context: NodeContext) { self.context = context }

    /// The installed series, if the database runs another.
    var otherSeries: ServerSeries? {
        guard context.database.isUp, installed.series != context.database.series else { return nil }
        return installed.series
    }

    var healthProblem: String? {
        guard let other = otherSeries, let running = context.database.series else { return nil }
        let effect: String =
            other > running
            ? "Its next start upgrades its files irreversibly, so run ddbnode upgrade first, or install \(running) again."
            : "It could not start again, so install \(running) again."
        return "MariaDB \(other) is installed, but this node's database still runs \(running). \(effect)"
    }

    func start() {
        guard context.database.isPrivate, !context.isWitness else { return }
        context.loop.after(milliseconds: Self.intervalMs) { [self] in check() }
    }

    private func check() {
        let programs: MariaDBPrograms = MariaDBPrograms(server: context.settings.database.serverProgramPath)
        context.loop.run(on: Self.queue) { [installed] () -> (String?, ServerSeries?) in
            let identity: String? = programs.serverFileIdentity()
            let isKnown: Bool = identity == installed.fileIdentity && installed.series != nil
            return isKnown ? installed : (identity, identity == nil ? nil : programs.series())
        } done: { [self] found in
            installed = found
            start()
        }
    }
}
