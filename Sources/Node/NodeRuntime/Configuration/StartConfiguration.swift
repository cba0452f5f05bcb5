import ClusterConfig
import ClusterModel
import DataDirectory
import EventLoop
import NodeConfig
import NodeCore
import SystemIO

/// The settings with which a node starts: its own, over those that its data directory has from the cluster.
@LoopActor struct StartConfiguration {
    let resolver: SettingsResolver
    let configuration: ClusterConfiguration
    let trial: StartTrial
    /// The settings of this start.
    let settings: NodeSettings
    /// The settings that the cluster asks for. They differ from `settings` after a failed trial.
    let wanted: SettingsResolver.Resolved

    /// - Parameter own: the settings without the cluster's values.
    init(_ own: LoadedSettings, _ source: SettingsSource, _ directory: NodeDirectory, address: String)
        throws(StartProblem)
    {
        let resolver: SettingsResolver = SettingsResolver(source, directory: directory.path)
        func resolve(_ configuration: ClusterConfiguration) throws(ConfigurationFailure) -> SettingsResolver.Resolved {
            // The file may be a pipe, which can be read only once.
            guard !configuration.values.isEmpty || FileIO.exists(RotatedSecret.path(in: directory.path)) else {
                return .init(own)
            }
            return try resolver.resolve(configuration, node: directory.state.id?.description) {
                ClientCertificates.problem(with: $0.tls, in: directory.path, address: address, replacing: nil)
            }
        }
        self.resolver = resolver
        do throws(ConfigurationFailure) {
            configuration = try ConfigurationFile(in: directory.path).read()
            // A key file that was deleted comes back. If it cannot, the backups report that.
            try? ConfigurationFile(in: directory.path).writeFiles(of: configuration)
            wanted = try resolve(configuration)
            trial = StartTrial(configuration, directory: directory.path)
            settings =
                trial.failure(in: configuration) == nil
                ? wanted.settings : try resolve(trial.usable(configuration)).settings
        } catch {
            throw StartProblem(explanation: error.description, code: ExitCode.usage)
        }
    }
}
