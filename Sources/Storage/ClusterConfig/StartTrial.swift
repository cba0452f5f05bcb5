package import ClusterModel
import DataDirectory
import JSONCoding
import NodeConfig
import SystemIO

/// Keeps a value of the cluster from leaving a node unable to start.
///
/// A start with new values of keys that need a restart is a trial, which a file records. If the next start finds that
/// file, the trial has failed, and the node uses the values with which it last served clients.
package struct StartTrial: Sendable {
    package struct Failure: Sendable {
        package let reason: String
        /// The keys whose values were new.
        package let keys: [String]
        fileprivate let tried: [String: String]
    }

    private static let crashReason: String = "the process ended before it served clients"

    private let startedPath: String, trialPath: String
    /// The values with which the node had served clients before this start.
    package let proven: ClusterConfiguration
    /// Nil unless this start is a trial that has not ended.
    private var tried: ClusterConfiguration?
    private var failure: Failure?

    /// Begins a trial if the configuration needs one. With a full disk, the node starts without that protection.
    package init(_ configuration: ClusterConfiguration, directory: String) {
        startedPath = directory + "/cluster.config.started"
        trialPath = directory + "/cluster.config.trial"
        let started: ClusterConfiguration =
            (try? readStateFile(startedPath, advice: "")).flatMap { ClusterConfiguration(stored: $0) } ?? .init()
        proven = started
        let wanted: ClusterConfiguration = configuration.filter(ClusterKeys.needsRestart)
        let earlier: [Substring] =
            (try? readStateFile(trialPath, advice: ""))?.split(separator: "\n", maxSplits: 1) ?? []
        FileIO.removeIfPresent(trialPath)
        guard wanted.values != started.values else { return }
        if earlier.count == 2, ClusterConfiguration(stored: earlier[1])?.values == wanted.values {
            let keys: [String] = wanted.keys.filter { wanted[$0] != started[$0] }
            failure = Failure(reason: String(earlier[0]), keys: keys, tried: wanted.values)
        } else {
            tried = wanted
            record(Self.crashReason)
        }
    }

    /// Returns the configuration for this start.
    package func usable(_ configuration: ClusterConfiguration) -> ClusterConfiguration {
        failure == nil ? configuration : configuration.filter { !ClusterKeys.needsRestart($0) }.merging(proven)
    }

    /// Returns the failure of the previous start, if the cluster still has one of its values.
    package func failure(in configuration: ClusterConfiguration) -> Failure? {
        guard let failure else { return nil }
        let keys: [String] = failure.keys.filter { configuration[$0] == failure.tried[$0] }
        guard !keys.isEmpty else { return nil }
        return Failure(reason: failure.reason, keys: keys, tried: failure.tried)
    }

    /// The node serves clients.
    package mutating func succeeded() {
        if let tried { try? TextFile.replaceChecksummed(startedPath, with: JSON.line(tried)) }
        cancelled()
    }

    /// The node was asked to stop, which says nothing about the values.
    package mutating func cancelled() { if tried.take() != nil { FileIO.removeIfPresent(trialPath) } }

    /// The node or its database cannot start. Returns true if a restart would use other values.
    package mutating func failed(_ reason: String) -> Bool {
        // If the former values fail too, the new ones were not the cause.
        failure = nil
        defer { tried = nil }
        return record(reason)
    }

    @discardableResult private func record(_ reason: String) -> Bool {
        guard let tried else { return false }
        let line: String = reason.prefix(2000).split(whereSeparator: \.isWhitespace).joined(separator: " ")
        return (try? TextFile.replaceChecksummed(trialPath, with: line + "\n" + JSON.line(tried))) != nil
    }
}
