"""What the clients were told, and the checks of that against the final tables. Nothing here knows how the cluster works."""

import enum
import time
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

ACCOUNTS, BALANCE = 8, 1000
Table = Sequence[Sequence[int]]


class Outcome(enum.Enum):
    DONE = "acknowledged"
    # The client was promised that nothing is stored.
    REFUSED = "refused"
    UNKNOWN = "unknown"


@dataclass
class Write:
    """One row that a client has tried to store. Its tag is unique in the whole run."""

    table: str
    tag: int
    outcome: Outcome = Outcome.UNKNOWN
    # The generated key that the client was given.
    key: int | None = None
    note: str = ""
    at: float = field(default_factory=time.time)

    def __str__(self) -> str:
        return f"{self.table} row {self.tag} of {clock(self.at)} ({self.outcome.value}, key {self.key}{self.note and ', ' + self.note})"


def clock(seconds: float) -> str:
    return time.strftime("%H:%M:%S", time.gmtime(seconds)) + f".{int(seconds % 1 * 1000):03}"


@dataclass
class History:
    writes: list[Write] = field(default_factory=list)
    # The sequence's values, each with the time at which a client received it.
    drawn: list[tuple[int, float]] = field(default_factory=list)
    # For each lock, the numbers that its holders have taken from a counter, if they then ended their hold without an error.
    guarded: dict[str, list[tuple[int, float]]] = field(default_factory=lambda: defaultdict(list))
    # Reads are judged at once.
    wrong_reads: list[str] = field(default_factory=list)
    read_count: int = 0

    def violations(self, tables: Mapping[str, Table]) -> Iterator[str]:
        """Each row of a table begins with its tag and its key. A job moves from `jobs` to `done`."""
        rows: dict[str, Table] = {**tables, "jobs": [*tables["jobs"], *tables["done"]]}
        yield from self.wrong_reads
        yield from self.check_writes(rows)
        yield from check_keys("insert-id", "job", [(row[1], f"row {row[0]}") for row in rows["jobs"]])
        yield from check_keys("sequence", "value", [(value, clock(at)) for value, at in self.drawn])
        for lock, numbers in self.guarded.items():
            yield from check_keys(lock, "number", [(number, clock(at)) for number, at in numbers])
        yield from check_families(rows["parents"], rows["children"])
        yield from check_balances(rows["accounts"], rows["ledger"])

    def check_writes(self, tables: Mapping[str, Table]) -> Iterator[str]:
        stored: dict[tuple[str, int], list[int]] = defaultdict(list)
        for name in ("parents", "children", "jobs", "done", "ledger", "notes"):
            for row in tables[name]:
                stored[name, row[0]].append(row[1])
        # Several consumers may try to finish one job.
        outcomes: dict[tuple[str, int], set[Outcome]] = defaultdict(set)
        for write in self.writes:
            outcomes[write.table, write.tag].add(write.outcome)
        finished = Counter(write.tag for write in self.writes if write.table == "done" and write.outcome is Outcome.DONE)
        for write in self.writes:
            keys = stored.get((write.table, write.tag), [])
            if len(keys) > 1 or write.table == "done" and finished[write.tag] > 1:
                yield f"duplicate: {write} took effect more than once"
            elif write.outcome is Outcome.DONE and not keys:
                yield f"lost: {write} is not stored"
            elif write.outcome is Outcome.DONE and write.key not in (None, keys[0]):
                yield f"insert-id: {write} is stored with the key {keys[0]}"
            elif keys and outcomes[write.table, write.tag] == {Outcome.REFUSED}:
                yield f"unasked: {write} is stored"
        for name, tag in stored.keys() - outcomes.keys():
            yield f"unasked: no client wrote {name} row {tag}"


def check_keys(kind: str, noun: str, uses: Sequence[tuple[int, str]]) -> Iterator[str]:
    users: dict[int, list[str]] = defaultdict(list)
    for key, user in uses:
        users[key].append(user)
    yield from (f"{kind}: {noun} {key} was given out more than once ({', '.join(found)})" for key, found in users.items() if len(found) > 1)


def check_families(parents: Table, children: Table) -> Iterator[str]:
    """A child has its parent's tag, and LAST_INSERT_ID() as its key."""
    tags = {key: tag for tag, key in parents}
    for tag, parent in children:
        if tags.get(parent) != tag:
            yield f"last-insert-id: the child of parent row {tag} is stored under parent row {tags.get(parent)}"


def check_balances(accounts: Table, ledger: Table) -> Iterator[str]:
    expected = dict.fromkeys(range(ACCOUNTS), BALANCE)
    for _, amount, source, target in ledger:
        expected[source] -= amount
        expected[target] += amount
    if (found := {row[0]: row[1] for row in accounts}) != expected:
        yield f"wrong-sum: the balances are {found}, and the ledger gives {expected}"
