import Glibc

/// A dedicated thread that ends when its body returns. Use it for state that the kernel binds to a thread, such as a
/// child process or a scheduling policy. Dispatch is unsuitable for that, because it creates and ends its threads at
/// will.
package enum SystemThread {
    private final class Body {
        let run: @Sendable () -> Void
        init(_ run: @escaping @Sendable () -> Void) { self.run = run }
    }

    /// Blocks the calling thread. Code on an event loop must use a timer instead.
    package static func pause(milliseconds: Int) { poll(nil, 0, Int32(clamping: milliseconds)) }

    /// Starts the thread. Returns nil on success, or the error number if the thread cannot be created.
    package static func spawn(_ body: @escaping @Sendable () -> Void) -> Int32? {
        let box = Unmanaged.passRetained(Body(body))
        var thread = pthread_t()
        let code = pthread_create(
            &thread,
            nil,
            { argument in
                if let argument { Unmanaged<Body>.fromOpaque(argument).takeRetainedValue().run() }
                return nil
            },
            box.toOpaque()
        )
        if code != 0 {
            box.release()
            return code
        }
        pthread_detach(thread)
        return nil
    }
}
