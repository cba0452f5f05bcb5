"""One session that suffers a change of master at one statement, and its judgement against the same session on a plain server."""

import re
from dataclasses import dataclass, replace
from pathlib import Path

from Harness.checks import CheckError, require
from Harness.cluster import Node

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


def check_status_flags(client: Client, failure: Reply) -> None:
    """Drivers take IN_TRANS from the last OK packet. After an error it must be true, and ROLLBACK must succeed and clear it."""
    ping = client.ping()
    if ping.error in FATAL:
        return require(failure.error in FATAL, f"the connection was closed after {failure}")
    require(not ping.error, f"a ping after the error got {ping}")
    state = client.run("SELECT @@in_transaction")
    if state.error in FATAL and failure.error == DIAGNOSTICS_GONE:
        # The refused statement never reached the master, so the next one is the first to report state that cannot move.
        return None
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
        require(not (after := client.run("SELECT 1")).error, f"a statement after ROLLBACK got {after}")


class Trial:
    def __init__(self, script: Script, pause: int, node: Node, database: str, is_racing: bool) -> None:
        """The master changes before the step with the index `pause`. A racing session continues during the change, and any other after it."""
        self.script, self.pause, self.node, self.database, self.is_racing = script, pause, node, database, is_racing
        self.schema_replies: list[Reply] = []
        self.replies: list[Reply] = []
        self.expected: list[Reply] = []
        self.interruption: Reply | None = None
        self.problem = ""
        self.pauses_in_transaction = False
        self.client: Client | None = None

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
                    check_status_flags(client, reply)
                else:
                    self.replies.append(reply)
        except (CheckError, OSError) as error:
            self.problem = f"statement {len(self.replies) + 1}: {error}"

    def run_as_other(self, step: Step) -> Reply:
        with connect(self.node, self.database) as other:
            reply = step.run(other, self.database)
            # This read waits until the session's node has applied the write.
            other.run("SELECT COUNT(*) FROM outside")
            return reply

    def judge(self, reference: Path, stored: Contents) -> None:
        """Raises CheckError unless the replies and the stored rows are those of one server, up to the error that interrupted the session."""
        require(not self.problem or self.interruption, self.problem)
        try:
            self.compare(reference, stored, self.database, extra_steps=0)
        except CheckError:
            if not self.may_have_run_last_step():
                raise
            self.compare(reference, stored, f"{self.database}_further", extra_steps=1)
        require(not self.script.is_plain or not self.interruption, "a plain transaction did not continue")
        require(not self.problem, self.problem)

    def may_have_run_last_step(self) -> bool:
        """Whether the step that failed may have been in flight, and may have left an effect without contradicting its error."""
        if not self.is_racing or not self.interruption:
            return False
        # A statement that is rolled back with its transaction still leaves its non-transactional changes, as on one server.
        is_write = self.script.steps[len(self.replies)].sql.split()[0] not in ("COMMIT", "XA", "SET", "ALTER")
        return self.interruption.error in FATAL or (is_write and self.is_in_transaction())

    def is_in_transaction(self) -> bool:
        """Whether the next statement is part of a transaction, according to the replies so far."""
        statuses = [reply.status for step, reply in zip(self.script.steps, self.replies, strict=False)
                    if not reply.error and step.channel in (Channel.TEXT, Channel.EXECUTE)]
        return bool(statuses) and bool(statuses[-1] & IN_TRANS or not statuses[-1] & AUTOCOMMIT)

    def compare(self, reference: Path, stored: Contents, database: str, extra_steps: int) -> None:
        contents = self.run_reference(reference, database, len(self.replies) + extra_steps)
        renaming, may_have_begun = Renaming(), False
        for index, (step, expected, found) in enumerate(zip(self.script.steps, self.expected, self.replies, strict=False)):
            try:
                require(expected.error != SYNTAX_ERROR, "the generator wrote invalid SQL")
                if index == self.pause and step.sql == "ROLLBACK":
                    # This may end a lost transaction, for which no server can warn that non-transactional changes remain.
                    found = replace(found, warnings=expected.warnings)
                if "FOUND_ROWS()" in step.sql and index and self.expected[index - 1].error:
                    # The value is undefined after a failed query. One server may even return that of an earlier session.
                    found = replace(found, rows=expected.rows)
                # With autocommit off, a PREPARE begins a transaction only if one of its sequences is not in the server's table cache.
                may_have_begun |= step.channel is Channel.PREPARE or step.sql.startswith("PREPARE")
                may_have_begun &= not expected.status & (IN_TRANS | AUTOCOMMIT) and step.sql not in ("COMMIT", "ROLLBACK")
                if may_have_begun:
                    found = replace(found, status=found.status & ~IN_TRANS)
                renaming.reply(expected, found, expected.affected if FRESH_INSERT.match(step.sql) else 1)
            except CheckError as error:
                raise CheckError(f"statement {index + 1}: {error}") from error
        renaming.contents(contents, stored)

    def run_reference(self, reference: Path, database: str, count: int) -> Contents:
        """Runs the first steps on the plain server, except those that the node refused, and rolls back what is then open."""
        accepted = [pair for pair in zip(self.script.schema.statements, self.schema_replies, strict=True) if pair[1].error != NOT_REPEATABLE]
        with Client(reference) as other:
            for (sql, found), expected in zip(accepted, create(other, database, [sql for sql, _ in accepted]), strict=True):
                require(found.error == expected.error, f"{sql}: the node answered {found}, and one server {expected}")
            with Client(reference, database) as client:
                self.expected = []
                for index, step in enumerate(self.script.steps[:count]):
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
