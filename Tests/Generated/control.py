"""A stock replica, which shows whether a difference is the node's fault or MariaDB's own."""

from pathlib import Path

from Harness.checks import wait

from .client import Client
from .contents import contents_at, differences
from .testbed import PATIENCE_SECONDS, crash_report, has_mark, roll_back_prepared

LAST_ERROR_COLUMN = 19


class StockReplica:
    def __init__(self, socket: Path, port: int, user: str, source: Path) -> None:
        """The replica follows the port on loopback. `source` is the socket of the database behind that port."""
        self.socket, self.source = socket, source
        with Client(socket) as client:
            client.rows(f"CHANGE MASTER TO master_host = '127.0.0.1', master_port = {port}, master_user = '{user}', "
                        "master_ssl = 0, master_ssl_verify_server_cert = 0, master_use_gtid = slave_pos")
            client.rows("START SLAVE")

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
        """Lets a replica that has stopped continue with the source's next transaction."""
        with Client(self.source) as source, Client(self.socket) as client:
            client.rows("STOP SLAVE")
            client.rows("SET sql_log_bin = 0")
            roll_back_prepared(client)
            client.rows(f"SET GLOBAL gtid_slave_pos = '{source.value('SELECT @@gtid_binlog_pos')}'")
            client.rows("START SLAVE")
