import Foundation
import PackagePlugin

/// Generates the constant `buildCommit` before each build. The manifest cannot do this, because its result is cached
/// across commits.
@main struct BuildCommit: BuildToolPlugin {
    /// The script rewrites the file only when the commit changes, so that other builds recompile nothing.
    private static let script = #"""
        commit=unknown
        if [ -e "$1/.git" ]; then
            commit=$(git -c safe.directory="$1" -C "$1" rev-parse --short=7 HEAD 2>/dev/null) || commit=unknown
            [ -z "$(git --no-optional-locks -c safe.directory="$1" -C "$1" status --porcelain Sources Package.swift 2>/dev/null)" ] || commit=$commit-dirty
        fi
        line="package let buildCommit: String = \"$commit\""
        mkdir -p "$2"
        [ "$(cat "$2/BuildCommit.swift" 2>/dev/null)" = "$line" ] || echo "$line" >"$2/BuildCommit.swift"
        """#

    func createBuildCommands(context: PluginContext, target: any Target) throws -> [Command] {
        let output = context.pluginWorkDirectoryURL.appending(path: "Generated")
        return [
            .prebuildCommand(
                displayName: "Recording the commit",
                executable: URL(filePath: "/bin/sh"),
                arguments: ["-c", Self.script, "sh", context.package.directoryURL.path, output.path],
                outputFilesDirectory: output
            )
        ]
    }
}
