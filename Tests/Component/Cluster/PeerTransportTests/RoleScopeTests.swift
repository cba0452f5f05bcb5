import ComponentHarness
import EventLoop
import NodeCore
import Testing

struct RoleScopeTests {
    @LoopActor private final class Role { var calls = 0 }
    @LoopActor private final class Observer { weak var role: Role? }

    @Test func `a role that has ended gets no callback, and its timers do not keep it alive`() async throws {
        let result: [Int] = try await answer("the role is released") { loop, done in
            let scope = RoleScope(loop)
            let role = Role()
            let observer = Observer()
            observer.role = role
            let reply = scope.callback(role) { (role, count: Int) in role.calls += count }
            scope.after(milliseconds: 60_000) { role.calls += 100 }
            reply(1)
            scope.end(role)
            reply(10)
            scope.after(milliseconds: 0) { role.calls += 1000 }
            let calls = role.calls
            loop.after(milliseconds: 1) { loop.after(milliseconds: 1) { done([calls, observer.role == nil ? 0 : 1]) } }
        }
        #expect(result == [1, 0])
    }

    @Test func `a cancelled timer does not fire, and the others do`() async throws {
        let calls: Int = try await answer("the last timer fires") { loop, done in
            let scope = RoleScope(loop)
            let role = Role()
            let first = scope.after(milliseconds: 0) { role.calls += 1 }
            scope.after(milliseconds: 0) { role.calls += 10 }
            scope.cancel(first)
            scope.after(milliseconds: 1) { done(role.calls) }
        }
        #expect(calls == 10)
    }
}
