"""Compares two executions of one session, allowing for nothing but the values that one server chooses freely too.

A counter may have gaps, and the clock, RAND() and UUID() differ in each execution. The generator makes these values recognizable, and
never computes with them. Two executions are therefore equivalent if one renaming turns the replies and the rows of the reference into
those of the cluster. The renaming is the same for all replies and rows, so a value that the client has seen must be the stored one.
"""

import re

from ScriptHarness.checks import CheckError, require

from .client import AUTOCOMMIT, IN_TRANS, Reply, Row
from .contents import Contents, definition_differences
from .schema import RANGE, SEQUENCES
from .statements import JUMP

# Generated literals lie in 2020, and the end of a current row's period in 2038 or 2106.
CLOCK = re.compile(r"(?!2020-|2038-01-19|2106-02-07)\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{6}")


def source(value: str | None) -> str | None:
    """Names the counter or function that chose the value. The result is None if the statements determine the value."""
    if value is None:
        return None
    if value.isdigit() and (number := int(value)) > RANGE:
        if number >= SEQUENCES:
            return f"sequence {number // RANGE}"
        return f"counter {number // RANGE}" if number % JUMP else None
    return "volatile" if value.startswith("volatile:") else "clock" if CLOCK.fullmatch(value) else None


def shape(row: Row) -> list[str]:
    return [f"<{kind}>" if (kind := source(value)) else repr(value) for value in row]


class Renaming:
    """Each method raises CheckError if the cluster's values do not fit the renaming so far."""

    def __init__(self) -> None:
        self.names: dict[str, str] = {}
        self.origins: dict[str, str] = {}

    def value(self, expected: str | None, found: str | None) -> None:
        kind = source(expected)
        if kind is None or expected is None or found is None:
            return require(expected == found, f"the value is {found!r} instead of {expected!r}")
        require(source(found) == kind, f"{found!r} is not a value of the {kind}, as {expected!r} is")
        require(self.names.setdefault(expected, found) == found, f"{found} stands where {self.names[expected]} was reported or stored before")
        # Rolled-back IDs are not replicated, so a new master may use them again. A key keeps the IDs of stored rows distinct.
        if not kind.startswith(("counter", "clock")):
            require(self.origins.setdefault(found, expected) == expected, f"the value {found} was generated twice")

    def rows(self, expected: list[Row], found: list[Row]) -> None:
        """Rows are matched by the values that the statements determine, and otherwise in the order of their counters."""
        def order(row: Row) -> tuple[list[str], list[str]]:
            return shape(row), [value or "" for value in row if source(value) not in (None, "volatile")]

        expected, found = sorted(expected, key=order), sorted(found, key=order)
        if (wanted := list(map(shape, expected))) != (held := list(map(shape, found))):
            missing = [row for row in expected if wanted.count(shape(row)) > held.count(shape(row))]
            extra = [row for row in found if held.count(shape(row)) > wanted.count(shape(row))]
            require(False, f"the cluster has the rows {extra[:4]} where one server has {missing[:4]}")
        for left, right in zip(expected, found, strict=True):
            for pair in zip(left, right, strict=True):
                self.value(*pair)

    def reply(self, expected: Reply, found: Reply, consecutive: int) -> None:
        """A statement that draws several consecutive IDs reports the first, from which the client knows the others."""
        require(len(expected.results) == len(found.results), "the replies differ in their number of results")
        for pair in zip(expected.results, found.results, strict=True):
            self.result(*pair, consecutive)

    def result(self, expected: Reply, found: Reply, consecutive: int) -> None:
        def facts(reply: Reply) -> tuple[int, ...]:
            return reply.error, reply.affected, reply.warnings, reply.status & (IN_TRANS | AUTOCOMMIT)

        require(facts(expected) == facts(found), "the replies differ")
        for offset in range(consecutive if source(str(expected.insert_id)) else 1):
            self.value(str(expected.insert_id + offset), str(found.insert_id + offset))
        self.rows(list(expected.rows), list(found.rows))

    def contents(self, expected: Contents, found: Contents) -> None:
        wrong = definition_differences(expected, found)
        require(not wrong, "; ".join(wrong.values()))
        for name in sorted(expected.rows):
            try:
                self.rows(expected.rows[name], found.rows[name])
            except CheckError as error:
                raise CheckError(f"table {name}: {error}") from error
