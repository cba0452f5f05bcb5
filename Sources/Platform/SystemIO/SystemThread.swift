import Glibc

/// A system thread that lives exactly as long as its body runs. For what the kernel binds to one thread, as a child or a way of
/// scheduling: the threads of Dispatch come and go.
package enum SystemThread {
    private final class Body {
        let run: @Sendable () -> Void
        init(_ run: @escaping @Sendable () -> Void) { self.run = run }
    }

    /// Returns nil, or the error's number when there is no thread to be had.
    package static func run(_ body: @escaping @Sendable () -> Void) -> Int32? {
        let box = Unmanaged.passRetained(Body(body))
        var thread = pthread_t()
        let code = pthread_create(
            &thread, nil,
            { argument in
                if let argument { Unmanaged<Body>.fromOpaque(argument).takeRetainedValue().run() }
                return nil
            }, box.toOpaque())
        if code != 0 {
            box.release()
            return code
        }
        pthread_detach(thread)
        return nil
    }
}
