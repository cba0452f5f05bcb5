import FuzzTargets
import Glibc

@_silgen_name("LLVMFuzzerRunDriver")
private func runDriver(
    _ count: UnsafeMutablePointer<Int32>,
    _ arguments: UnsafeMutablePointer<UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>>,
    _ test: @convention(c) (UnsafePointer<UInt8>?, Int) -> Int32
) -> Int32

/// What is given every input; chosen once, before the first.
nonisolated(unsafe) private var target: (UnsafeRawBufferPointer) -> Void = { _ in }

/// `fuzz <target> <libFuzzer's arguments>`: gives a parser inputs that reach further and further into it, until one
/// crashes it.
///
/// Source: https://llvm.org/docs/LibFuzzer.html
@main
enum Main {
    static func main() {
        guard CommandLine.argc > 1, let wanted = targets[CommandLine.arguments[1]] else {
            print(targets.keys.sorted().joined(separator: "\n"))
            exit(CommandLine.argc > 1 ? 2 : 0)
        }
        target = wanted
        // It reads the program's name first, whatever that is.
        var count = CommandLine.argc - 1
        var arguments = CommandLine.unsafeArgv + 1
        exit(
            runDriver(&count, &arguments) { start, count in
                target(UnsafeRawBufferPointer(start: start, count: count))
                return 0
            }
        )
    }
}
