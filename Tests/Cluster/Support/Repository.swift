import ClusterHarness

/// The directory that contains `Package.swift`.
let repositoryRoot = #filePath.split(separator: "/").dropLast(4).map { "/\($0)" }.joined()

/// Returns a command that fails unless its input is the output that the page shows for its block of that language and
/// number.
func checkShownOutput(of page: String, _ language: String, _ number: Int) -> String {
    let root = Processes.quoted(repositoryRoot)
    return "python3 -B \(root)/Tests/Support/ScriptHarness/shown_output.py \(root)/\(page) \(language) \(number)"
}
