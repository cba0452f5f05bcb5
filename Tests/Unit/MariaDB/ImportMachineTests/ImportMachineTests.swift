import AdminAPI
import ClusterModel
import ImportMachine
import Testing

struct ImportMachineTests {
    private static let source = ImportSource(
        address: NodeAddress(host: "old", port: 3306),
        user: "mover",
        password: "p"
    )
    private static let phases: [ImportPhase] = [
        .none, .copying, .following, .copied, .cuttingOver, .cutOver, .reverting, .reverted, .aborting, .aborted,
        .finished,
    ]
    private let lasting = ImportReport.Problem("denied", isTransient: false)
    private let passing = ImportReport.Problem("gone", isTransient: true)

    private func record(_ phase: ImportPhase) -> ImportMachine.Record {
        var record = ImportMachine.Record(phase: phase)
        record.source = "mover@old:3306"
        record.isReverse = true
        return record
    }

    private func makeMachine(_ phase: ImportPhase) -> ImportMachine {
        var machine = ImportMachine()
        machine.recordChanged(record(phase))
        return machine
    }

    @Test func `each phase has its step`() {
        let steps: [ImportMachine.Step] = [
            .idle, .copy, .follow, .idle, .undoCutover, .watchSource, .undoRevert, .idle, .dropImported, .idle, .idle,
        ]
        #expect(Self.phases.map { makeMachine($0).nextStep } == steps)
        var reverted = record(.reverted)
        reverted.mustRestoreSource = true
        var machine = ImportMachine()
        #expect(machine.nextStep == .loadRecord)
        machine.recordChanged(reverted)
        #expect(machine.nextStep == .restoreSource)
        for phase in [ImportPhase.following, .copied] {
            var incomplete = record(phase)
            incomplete.isCopyIncomplete = true
            machine.recordChanged(incomplete)
            #expect(machine.nextStep == .completeCopy && machine.report.isCopyIncomplete)
        }
    }

    private static let acceptingPhases: [(ImportRequest, [ImportPhase])] = [
        (.cutover(CutoverOptions(reverse: false)), [.following, .copied]),
        (.verify(id: "c", accepted: []), [.following, .copied]),
        (.recopy(QualifiedName(database: "d", table: "t")), [.following, .copied]),
        (.abort, [.copying, .following, .copied, .cuttingOver, .reverted, .aborting]),
        (.revert, [.cutOver]),
        (.finish(force: false), [.cutOver]),
        (.finish(force: true), [.following, .copied, .cuttingOver, .cutOver, .reverted]),
    ]

    @Test(arguments: acceptingPhases)
    func `a request is accepted only in its phases`(request: ImportRequest, accepting: [ImportPhase]) {
        for phase in Self.phases {
            var machine = makeMachine(phase)
            let admission = machine.requestArrived(request)
            #expect((admission == .report) == accepting.contains(phase), "\(phase)")
            #expect((machine.nextStep == .perform(request)) == accepting.contains(phase), "\(phase)")
        }
    }

    @Test func `a refusal gives its reason`() {
        var idle = makeMachine(.none)
        var following = makeMachine(.following)
        var forward = ImportMachine()
        forward.recordChanged(ImportMachine.Record(phase: .cutOver))
        #expect(idle.requestArrived(.abort) == .refuse("abort is not possible, because no import runs"))
        #expect(following.requestArrived(.revert) == .refuse("revert is not possible, because the import is following"))
        #expect(
            forward.requestArrived(.revert)
                == .refuse("revert is not possible, because the cutover was made without --reverse")
        )
        _ = following.stepFailed(.follow, passing)
        #expect(
            following.requestArrived(.cutover(CutoverOptions(reverse: true)))
                == .refuse("the import does not follow the source now: gone")
        )
    }

    @Test func `a start checks a new source, renews a running one, and waits for an abort`() {
        func admission(_ phase: ImportPhase, _ source: ImportSource = Self.source) -> ImportMachine.Admission {
            var machine = makeMachine(phase)
            return machine.requestArrived(.start(source))
        }
        for phase in [ImportPhase.none, .aborted, .finished] {
            #expect(admission(phase) == .checkAndStart(Self.source))
        }
        #expect(admission(.following) == .renewCredentials(Self.source))
        let reason = "the last import is still being aborted (its tables are being dropped); try again"
        #expect(admission(.aborting) == .wait(milliseconds: 20_000, reason: reason))
        let other = ImportSource(address: NodeAddress(host: "very-old", port: 3306), user: "mover", password: "p")
        #expect(
            admission(.copying, other)
                == .refuse("an import from mover@old:3306 is copying; end it with ddbnode import abort or finish")
        )
    }

    @Test func `only an abort replaces a running request, and it survives that request's failure`() {
        var machine = makeMachine(.following)
        _ = machine.requestArrived(.cutover(CutoverOptions(reverse: false)))
        let step = machine.nextStep
        #expect(machine.requestArrived(.finish(force: true)) == .refuse("cutover is in progress; wait for it"))
        #expect(machine.requestArrived(.abort) == .report)
        _ = machine.stepFailed(step, passing)
        machine.recordChanged(record(.cuttingOver))
        #expect(machine.nextStep == .perform(.abort))
    }

    @Test func `an abort that arrives during a cutover never drops the data of a cluster that accepts writes`() {
        var machine = makeMachine(.following)
        _ = machine.requestArrived(.cutover(CutoverOptions(reverse: false)))
        let step = machine.nextStep
        _ = machine.requestArrived(.abort)
        machine.recordChanged(record(.cutOver))
        machine.stepSucceeded(step)
        #expect(machine.nextStep == .watchSource)
    }

    @Test func `a failed request runs until its reason is stored, and the source is then restored`() {
        var machine = makeMachine(.following)
        _ = machine.requestArrived(.cutover(CutoverOptions(reverse: false)))
        #expect(machine.stepFailed(machine.nextStep, lasting) == 0)
        #expect(machine.nextStep == .loadRecord)
        machine.recordChanged(record(.cuttingOver))
        #expect(machine.nextStep == .recordFailure("denied") && machine.report.request == "cutover")
        machine.stepSucceeded(machine.nextStep)
        #expect(machine.nextStep == .undoCutover && machine.report.request == nil)
    }

    @Test func `failures back off, and only a step that works clears the problem`() {
        var machine = makeMachine(.following)
        machine.lagMeasured(0)
        let pauses = (1...8).map { _ in
            let pause = machine.stepFailed(.follow, passing)
            machine.recordChanged(record(.following))
            machine.stepSucceeded(.loadRecord)
            return pause
        }
        #expect(pauses == [100, 200, 400, 800, 1600, 3200, 5000, 5000])
        #expect(machine.report.problem == passing && machine.report.lagMs == nil)
        machine.stepSucceeded(.follow)
        #expect(machine.report.problem == nil)
        #expect(machine.stepFailed(.follow, passing) == 100)
    }

    @Test func `a copy is given up at its third lasting failure, and a new start counts again`() {
        var machine = makeMachine(.copying)
        func isRepeated(_ problem: ImportReport.Problem) -> Bool {
            if case .repeatCopy = machine.copyFailed(problem) { true } else { false }
        }
        #expect(
            [passing, lasting, passing, passing, lasting, lasting].map(isRepeated) == [
                true, true, true, true, true, false,
            ]
        )
        #expect(machine.sourceAccepted(Self.source) == nil)
        machine.stepSucceeded(machine.nextStep)
        #expect(isRepeated(lasting))
    }

    @Test func `the progress of a copy ends with its phase`() {
        var machine = makeMachine(.copying)
        machine.copyBegan(totalBytes: 1000)
        machine.copyAdvanced(toBytes: 250, elapsedSeconds: 10)
        #expect(machine.report.secondsLeft == 30)
        machine.recordChanged(record(.following))
        #expect(
            machine.report.fields.map { [$0.name, $0.value] } == [
                ["phase", "following"], ["source", "mover@old:3306"],
            ]
                && machine.report.notes.isEmpty
        )
    }
}
