"""A stock replica, which shows whether a difference is the node's fault or MariaDB's own."""

import contextlib
import tempfile
from pathlib import Path

from ScriptHarness.checks import wait

from .client import Client
from .contents import contents_at, differences
from .testbed import PATIENCE_SECONDS, crash_report, create_marks, has_mark, plain_server, roll_back_prepared

LAST_ERROR_COLUMN = 19


class StockReplica:
    def __init__(self, home: Path, port: int, user: str, source: Path) -> None:
        """The replica follows the port on loopback from now on. `source` is the socket of the database behind that port."""
        self.home, self.port, self.user, self.source = home, port, user, source
        self.server = contextlib.ExitStack()
        self.socket = Path()

    def __enter__(self) -> "StockReplica":
        self.replace_server()
        return self

    def __exit__(self, *_: object) -> None:
        self.server.close()

    def replace_server(self) -> None:
        self.server.close()
        with contextlib.ExitStack() as server:
            self.socket = server.enter_context(plain_server(Path(server.enter_context(tempfile.TemporaryDirectory(dir=self.home))), server_id=1001))
            with Client(self.socket) as client:
                client.rows("SET sql_log_bin = 0")
                create_marks(client)
                client.rows(f"CHANGE MASTER TO master_host = '127.0.0.1', master_port = {self.port}, master_user = '{self.user}', "
                            "master_ssl = 0, master_ssl_verify_server_cert = 0, master_use_gtid = slave_pos")
            self.skip_to_end()
            self.server = server.pop_all()

    def recover(self) -> None:
        """Lets a replica that has stopped or crashed continue with the source's next transaction."""
        if (reason := self.stop_reason()).startswith("it crashed"):
            self.replace_server()
        elif reason:
            self.skip_to_end()

    def stop_reason(self) -> str:
        if report := crash_report(self.socket.with_suffix(".log")):
            return f"it crashed: {report}"
        with Client(self.socket) as client:
            return next((f"it stopped: {error}" for row in client.rows("SHOW SLAVE STATUS") if (error := row[LAST_ERROR_COLUMN])), "")

    def differences(self, database: str, mark: int) -> dict[str, str]:
        """How the replica differs from its source once it has the mark. If it has stopped before, the reason has an empty name."""
        wait("the stock replica catches up", lambda: self.stop_reason() or has_mark(self.socket, mark), PATIENCE_SECONDS, 0.01)
        if reason := self.stop_reason():
            return {"": reason}
        return differences(contents_at(self.source, database), contents_at(self.socket, database))

    def skip_to_end(self) -> None:
        with Client(self.source) as source, Client(self.socket) as client:
            client.rows("STOP SLAVE")
            client.rows("SET sql_log_bin = 0")
            roll_back_prepared(client)
            client.rows(f"SET GLOBAL gtid_slave_pos = '{source.value('SELECT @@gtid_binlog_pos')}'")
            client.rows("START SLAVE")
