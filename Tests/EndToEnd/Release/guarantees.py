"""usage: guarantees.py table | remove [GUARANTEE ...]

Checks the table of guarantees in Docs/Internals/Testing.md. scripts/test.sh runs this as guarantees:table and guarantees.
"""

import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from ScriptHarness.checks import exit_on_failure, require
from ScriptHarness.cluster import ROOT
from ScriptHarness.processes import output

COPY = ROOT / ".build/guarantees"
# Each mechanism of the table has a source file, a text in it, and the replacement that removes the mechanism.
REMOVALS = {
    "a commit waits for the quorum": ("MasterRole.swift", "copies: membershipDriver.requiredCopies", "copies: 1"),
    "a vote needs a log that is up to date": ("Election+Voting.swift", "request.logEnd >= standing.logEndMinForVote", "true"),
    "a slave campaigns without a master": ("Election.swift", "guard nowMs >= electionDeadlineMs || alone else", "guard alone else"),
    "a master without a majority steps down": ("Election.swift", "return lost ? stopLeading", "return lost && nowMs < 0 ? stopLeading"),
    "the wait precedes the engine's commit": ("RequiredSettings.swift", '"AFTER_SYNC"', '"AFTER_COMMIT"'),
    "each transaction must follow the last": ("Position.swift", "gtid.sequence - 1 == sequence", "gtid.sequence - 1 >= sequence"),
    "rows are compared with their table": ("ShapeChecker.swift", "from: table.columns) {", "from: table.columns), difference.isEmpty {"),
    "changed definitions are compared": ("DefinitionWatch.swift", "guard !isBusy else { return }", "guard isBusy else { return }"),
    "a slave's read waits for the last write": ("SessionMachine.swift", "Position < wanted else", "Position < min(wanted, .start) else"),
    "a master reads under a lease": ("ReadPolicy.swift", "case .session where !lacksLease:", "case .session where lacksLease || !lacksLease:"),
    "a replay compares each reply": ("ReplayMachine.swift", "guard isSame, !reply", "guard isSame || isRecording, !reply"),
    "a late claim of locks is refused": ("ReplayMachine.swift", "guard isAccepted, !state", "guard !state"),
    "the next master looks up the commit's ID": ("LostCommit.swift", "case .committed(let gtid)?: .committed(gtid)", "case .committed?: .rolledBack"),
    "a restore stops at its moment": ("RestorePlan.swift", "case .time(let moment): return committed <= moment", "case .time: return true"),
}


@dataclass
class Row:
    guarantee: str
    mechanism: str
    # This is a suite of Tests/Cluster with the name of a test, or a part of a scripted tier without one.
    suite: str
    test: str


def table(page: str) -> list[list[str]]:
    lines = (ROOT / page).read_text().partition("\n## Guarantees\n")[2].splitlines()
    start = next(index for index, line in enumerate(lines) if line.startswith("| guarantee |"))
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in lines[start + 2:lines.index("", start)]]


def read_rows() -> list[Row]:
    return [Row(guarantee, mechanism, test.split("`")[1], test.partition("`: ")[2])
            for guarantee, mechanism, test in table("Docs/Internals/Testing.md")]


def source(root: Path, name: str) -> Path:
    files = list((root / "Sources").rglob(name))
    require(len(files) == 1, f"Sources has {len(files)} files named {name}")
    return files[0]


def check_table(rows: list[Row]) -> None:
    promised, tested = {cells[0] for cells in table("Docs/Concepts.md")}, {row.guarantee for row in rows}
    require(promised == tested, f"Concepts.md and Testing.md differ in the guarantees {promised ^ tested}")
    odd = {row.mechanism for row in rows} ^ REMOVALS.keys()
    require(not odd, f"Testing.md and {Path(__file__).name} differ in the mechanisms {odd}")
    for name, text, _ in REMOVALS.values():
        require(source(ROOT, name).read_text().count(text) == 1, f"{name} must have this text once, or {Path(__file__).name} another: {text}")
    # The shell expands the braces in CI's list.
    listed = (ROOT / ".ci/run").read_text().rpartition("scripts/test.sh")[2]
    default_parts = re.findall(r"(?m)^default_parts='(.*)'", (ROOT / "scripts/test.sh").read_text())[0]
    in_ci = {*output("bash", "-c", f"echo {listed}").split(), *default_parts.split()}
    for row in rows:
        tier = row.suite
        if row.test:
            text = "".join(file.read_text() for file in (ROOT / "Tests/Cluster").rglob(f"{row.suite}.swift"))
            require(f"`{row.test}`(" in text, f"{row.suite} has no test named: {row.test}")
            tier = f"long:{row.suite}" if "extension LongTier" in text else "cluster"
        require(tier in in_ci, f"CI does not run {tier}, which tests the guarantee {row.guarantee}")


def failure_of_test(row: Row) -> str:
    """Runs the row's test on the copy's program, and returns its first complaint. That is empty if the test has passed."""
    environment = os.environ | {"DDBNODE": str(COPY / ".build/debug/ddbnode"), "NO_COLOR": "1"}
    command: list[str | Path]
    if row.test:
        pattern = f"/{row.suite}/.{re.sub(r'[^a-zA-Z]', '.', row.test)}"
        command = [next(ROOT.glob(".build/debug/*PackageTests.xctest")), "--testing-library", "swift-testing", "--no-parallel", "--filter", pattern]
    else:
        tier, part = row.suite.split(":")
        command = [ROOT / f"scripts/test/{tier}.sh", part]
    ended = subprocess.run(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=1800, check=False)
    complaints = re.findall(r"(?m)(?:recorded an issue|^\w+\.sh:) (.*)", ended.stdout)
    require(bool(complaints) == bool(ended.returncode), f"the test of {row.guarantee} has ended without a verdict: {ended.stdout[-2000:]}")
    return str(complaints[0]) if complaints else ""


def remove_mechanisms(rows: list[Row]) -> None:
    COPY.mkdir(parents=True, exist_ok=True)
    passed = []
    for row in rows:
        # Only a file that differs is written, so the build is incremental. That also undoes the previous removal.
        output("rsync", "--recursive", "--links", "--checksum", "--delete", *(ROOT / name for name in ("Package.swift", "Sources", "Tests")), COPY)
        name, text, replacement = REMOVALS[row.mechanism]
        file = source(COPY, name)
        file.write_text(file.read_text().replace(text, replacement))
        output("swift", "build", "--product", "ddbnode", cwd=COPY, seconds=3600)
        if failure := failure_of_test(row):
            print(f"ok {row.guarantee}: unless {row.mechanism}, {row.suite} fails: {failure[:200]}", flush=True)
        else:
            print(f"FAILED {row.guarantee}: {row.suite} passes whether or not {row.mechanism}", flush=True)
            passed.append(row.mechanism)
    require(not passed, f"{len(passed)} of {len(rows)} removals have gone unnoticed")


@exit_on_failure("guarantees")
def main(mode: str, *guarantees: str) -> None:
    rows = read_rows()
    check_table(rows)
    unknown = set(guarantees) - {row.guarantee for row in rows}
    require(not unknown, f"there is no guarantee {unknown}")
    if mode == "remove":
        remove_mechanisms([row for row in rows if row.guarantee in guarantees or not guarantees])
    else:
        print(f"each guarantee has a test in CI, for {len(rows)} mechanisms in all")


main(*sys.argv[1:])
