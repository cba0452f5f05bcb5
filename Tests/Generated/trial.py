"""One session that suffers a change of master at one statement, and its judgement against the same session on a plain server."""

import contextlib
import itertools
import re
from dataclasses import dataclass, replace
from pathlib import Path
from threading import Event

from ScriptHarness.checks import CheckError, require
from ScriptHarness.cluster import Node

from .bundles import CONTROL
from .client import AUTOCOMMIT, CONNECTION_LOST, IN_TRANS, Client, Reply
from .contents import Contents, read_contents
from .renaming import Renaming
from .schema import Schema
from .testbed import NOT_REPEATABLE, SYNTAX_ERROR, connect, create, roll_back_prepared
from .workload import Channel, Step

# The node closes the connection after these errors. The outcome of a statement that was in flight is then unknown.
FATAL = {1927, CONNECTION_LOST}
DIAGNOSTICS_GONE = 1105
# A session that is alone in its database never gets these errors from one server.
INTERRUPTIONS = {1205, 1213, *FATAL}
MAY_COMMIT = {"COMMIT", "XA", "SET", "ALTER", "TRUNCATE", "BEGIN", "START"}
# The node's own errors begin with a code.
NODE_ERROR = re.compile(r"[A-Z]+(-[A-Z]+)+\b")
# This is the form of an INSERT whose rows all draw their IDs.
FRESH_INSERT = re.compile(r"INSERT INTO \w+ \(k, v, s\) VALUES (?!.*(ON DUPLICATE|RETURNING))")


@dataclass(frozen=True)
class Script:
    schema: Schema
    steps: list[Step]
    is_plain: bool


def is_interruption(reply: Reply) -> bool:
    return reply.error in INTERRUPTIONS or (reply.error not in (0, NOT_REPEATABLE) and bool(NODE_ERROR.match(reply.message)))


def check_status_flags(client: Client, failure: Reply, has_changed: Event | None = None) -> None:
    """Drivers take IN_TRANS from the last OK packet. After an error it must be true, and ROLLBACK must succeed and clear it."""
    ping = client.ping()
    if ping.error in FATAL:
        return require(failure.error in FATAL, f"the connection was closed after {failure}")
    require(not ping.error, f"a ping after the error got {ping}")
    state = client.run("SELECT @@in_transaction")
    if state.error in FATAL and failure.error == DIAGNOSTICS_GONE:
        # The refused statement never reached the master, so the next one is the first to report state that cannot move.
        return None
    # A refusal that has not come from the change may be followed by the change, and so by its error.
    precedes_change = failure.error == DIAGNOSTICS_GONE and not state.error and has_changed is not None and not has_changed.is_set()
    is_flagged = bool(ping.status & IN_TRANS)
    if state.error:
        # A driver skips ROLLBACK if the flag is clear, and its session would then refuse statements forever.
        require(is_flagged, f"IN_TRANS is clear, but the session still refuses statements with {state}")
    else:
        require(is_flagged == (state.rows[0][0] == "1"), f"IN_TRANS is {is_flagged}, but @@in_transaction is {state.rows[0][0]}")
    rollback = client.run("ROLLBACK")
    # One server also refuses ROLLBACK within an XA transaction.
    if rollback.error != 1399:
        require(not rollback.error and not rollback.status & IN_TRANS, f"ROLLBACK after the error got {rollback}")
        after = client.run("SELECT 1")
        require(not after.error or (precedes_change and after.error in FATAL), f"a statement after ROLLBACK got {after}")


class Trial:
    def __init__(self, script: Script, pause: int, node: Node, database: str, is_racing: bool) -> None:
        """The master changes before the step with the index `pause`. A racing session continues during the change, and any other after it."""
        self.script, self.pause, self.node, self.database, self.is_racing = script, pause, node, database, is_racing
        self.schema_replies: list[Reply] = []
        self.replies: list[Reply] = []
        self.expected: list[Reply] = []
        self.interruption: Reply | None = None
        self.problem = ""
        self.pauses_in_transaction = self.awaits_other_client = False
        self.client: Client | None = None
        self.has_changed = Event()

    def create_schema(self, master: Node) -> None:
        with connect(master) as client:
            self.schema_replies = create(client, self.database, self.script.schema.statements)

    def run_until_pause(self) -> None:
        self.client = connect(self.node, self.database)
        self.advance(self.client, self.pause)
        self.pauses_in_transaction = self.is_in_transaction()

    def run_to_end(self) -> None:
        assert self.client is not None
        with self.client:
            self.advance(self.client, len(self.script.steps))

    def advance(self, client: Client, end: int) -> None:
        try:
            while len(self.replies) < end and not self.interruption and not self.problem:
                step = self.script.steps[len(self.replies)]
                reply = self.run_as_other(step) if step.channel is Channel.OTHER else step.run(client, self.database)
                if is_interruption(reply):
                    self.interruption = reply
                    check_status_flags(client, reply, self.has_changed)
                else:
                    self.replies.append(reply)
        except (CheckError, OSError) as error:
            self.problem = f"statement {len(self.replies) + 1}: {error}"

    def run_as_other(self, step: Step) -> Reply:
        with connect(self.node, self.database) as other:
            self.awaits_other_client = True
            reply = step.run(other, self.database)
            self.awaits_other_client = False
            # This read waits until the session's node has applied the write.
            other.run("SELECT COUNT(*) FROM outside")
            return reply

    def judge(self, reference: Path, stored: Contents) -> None:
        """Raises CheckError unless the replies and the stored rows are those of one server, up to the error that interrupted the session."""
        require(not self.problem or self.interruption, self.problem)
        *others, last = self.statements_that_may_have_run()
        for count in others:
            with contextlib.suppress(CheckError):
                self.compare(reference, stored, count)
                break
        else:
            self.compare(reference, stored, last)
        require(not self.script.is_plain or not self.interruption, "a plain transaction did not continue")
        require(not self.problem, self.problem)

    def statements_that_may_have_run(self) -> range:
        """How many statements of the step that failed may have left an effect without contradicting its reply."""
        if not self.is_racing or not self.interruption:
            return range(1)
        statements = self.script.steps[len(self.replies)].statements
        if self.interruption.error in FATAL:
            return range(len(statements) + 1)
        # A statement that is rolled back with its transaction still leaves its non-transactional changes, as on one server.
        writes = list(itertools.takewhile(lambda sql: sql.split()[0] not in MAY_COMMIT, statements))
        return range(len(writes) + 1 if self.is_in_transaction() else 1)

    def is_in_transaction(self) -> bool:
        """Whether the next statement may be part of a transaction, according to the replies so far."""
        statuses = [result.status for step, reply in zip(self.script.steps, self.replies, strict=False) for result in reply.results
                    if not result.error and step.channel in (Channel.TEXT, Channel.EXECUTE)]
        return bool(statuses) and bool(statuses[-1] & IN_TRANS or not statuses[-1] & AUTOCOMMIT) or self.may_have_begun_unreported()

    def may_have_begun_unreported(self) -> bool:
        """Whether a bundle with transaction control has failed since the last reply with a status."""
        latest = reversed(list(zip(self.script.steps, self.replies, strict=False)))
        unreported = itertools.takewhile(lambda pair: pair[1].error or pair[0].channel in (Channel.PREPARE, Channel.OTHER), latest)
        return any(CONTROL.match(sql) for step, _ in unreported for sql in step.parts)

    def compare(self, reference: Path, stored: Contents, extra_statements: int) -> None:
        steps = self.script.steps[:len(self.replies)]
        if extra_statements:
            steps.append(self.script.steps[len(steps)].first(extra_statements))
        contents = self.run_reference(reference, self.database + "_further" * extra_statements, steps)
        renaming, may_have_begun = Renaming(), False
        for index, (step, expected, found) in enumerate(zip(self.script.steps, self.expected, self.replies, strict=False)):
            try:
                require(expected.error != SYNTAX_ERROR, "the generator wrote invalid SQL")
                if index == self.pause and step.sql == "ROLLBACK":
                    # This may end a lost transaction, for which no server can warn that non-transactional changes remain.
                    found = replace(found, warnings=expected.warnings)
                if "FOUND_ROWS()" in "".join(step.statements) and index and self.expected[index - 1].error and not steps[index - 1].parts:
                    # The value is undefined after a failed query. One server may even return that of an earlier session.
                    found = replace(found, rows=expected.rows)
                if "MATCH (" in "".join(step.statements) and any("ROLLBACK TO s" in earlier.statements for earlier in steps[:index + 1]):
                    # ROLLBACK TO may leave a change in a FULLTEXT index, unless the transaction ends up empty. A node's ID makes it non-empty.
                    found = replace(found, rows=expected.rows, earlier=expected.earlier)
                # With autocommit off, a PREPARE begins a transaction only if one of its sequences is not in the server's table cache.
                may_have_begun |= step.channel is Channel.PREPARE or any(sql.startswith("PREPARE") for sql in step.statements)
                may_have_begun &= not expected.status & (IN_TRANS | AUTOCOMMIT) and step.sql not in ("COMMIT", "ROLLBACK")
                if may_have_begun:
                    found = replace(found, status=found.status & ~IN_TRANS, earlier=tuple(
                        replace(result, status=result.status & ~IN_TRANS | other.status & IN_TRANS)
                        for result, other in zip(found.earlier, expected.results, strict=False)))
                renaming.reply(expected, found, expected.affected if FRESH_INSERT.match(step.sql) and not step.parts else 1)
            except CheckError as error:
                raise CheckError(f"statement {index + 1}: {error}") from error
        renaming.contents(contents, stored)

    def run_reference(self, reference: Path, database: str, steps: list[Step]) -> Contents:
        """Runs the steps on the plain server, except those that the node refused, and rolls back what is then open."""
        accepted = [pair for pair in zip(self.script.schema.statements, self.schema_replies, strict=True) if pair[1].error != NOT_REPEATABLE]
        with Client(reference) as other:
            for (sql, found), expected in zip(accepted, create(other, database, [sql for sql, _ in accepted]), strict=True):
                require(found.error == expected.error, f"{sql}: the node answered {found}, and one server {expected}")
            with Client(reference, database) as client:
                self.expected = []
                for index, step in enumerate(steps):
                    is_refused = index < len(self.replies) and self.replies[index].error == NOT_REPEATABLE
                    session = other if step.channel is Channel.OTHER else client
                    self.expected.append(self.replies[index] if is_refused else step.run(session, database))
                for sql in (f"XA END '{database}'", f"XA ROLLBACK '{database}'", "ROLLBACK"):
                    client.run(sql)
            roll_back_prepared(other)
            contents = read_contents(other, database, with_sequences=False)
            other.rows(f"DROP DATABASE {database}")
            return contents

    def history(self) -> str:
        lines = [f"  {sql};" for sql, reply in zip(self.script.schema.statements, self.schema_replies, strict=True) if not reply.error]
        for index, step in enumerate(self.script.steps[:len(self.replies) + 1]):
            if index == self.pause:
                lines.append("  -- the master changes" + (", while the session continues" if self.is_racing else ""))
            found = self.replies[index] if index < len(self.replies) else self.interruption
            lines += [f"  {index + 1}. {step}", f"       cluster:    {found or 'no reply'}"]
            if index < len(self.expected) and str(self.expected[index]) != str(found):
                lines.append(f"       one server: {self.expected[index]}")
        return "\n".join(lines)
