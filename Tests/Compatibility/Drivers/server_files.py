"""Selects the test files of MariaDB that mysqltest.py runs. A file is named by its path below TESTS."""

import re
from collections.abc import Sequence
from pathlib import Path

from ScriptHarness.checks import require

TESTS = Path("/usr/share/mysql/mysql-test")
# These suites are about SQL. The others test replication, plugins, programs or the server's statistics.
SUITES = """compat/oracle csv engines/funcs funcs_1 funcs_2 gcol handler heap innodb innodb_fts innodb_gis innodb_zip json maria
    optimizer_unfixed_bugs parts period roles sql_sequence vcol versioning""".split()
FOLDERS = ["main", *(folder for suite in SUITES for folder in (f"suite/{suite}/t", f"suite/{suite}"))]
SHORT_MAIN = """dirty_close func_replace grant_kill group_by_innodb insert_update kill_query-6728 limit mysqldump-compat null prepare sp-cursor
    sp-for-loop sp-vars temp_table type_datetime union update""".split()
SHORT_SUITES = """compat/oracle/t/type_blob csv/csv_alter_table engines/funcs/t/sq_in funcs_1/t/is_events handler/disconnect_4480
    heap/btree_varchar_null innodb/t/add_constraint innodb_fts/t/basic versioning/t/derived""".split()
SHORT = {*(f"main/{name}.test" for name in SHORT_MAIN), *(f"suite/{name}.test" for name in SHORT_SUITES)}
BEGINS_BACKUP = re.compile(rb"(?i)backup +stage +start")
SOURCE = re.compile(rb"(?im)^[ \t]*(?:--)?[ \t]*source +([\w./-]+)")


def select(folders: Sequence[str], is_short: bool, patterns: Sequence[str], count_max: int | None, after: str | None) -> list[str]:
    """A pattern may match a file's path or its bare name."""
    names = [f"{folder}/{file.name}" for folder in folders for file in sorted((TESTS / folder).glob("*.test"))]
    if is_short:
        names = [name for name in names if name in SHORT]
    if patterns:
        names = [name for name in names if any(re.search(pattern, name) or re.search(pattern, Path(name).stem) for pattern in patterns)]
    if count_max is not None and count_max < len(names):
        names = [names[number * len(names) // count_max] for number in range(count_max)]
    # A server runs one backup at a time, and later files can make the rig's master take a base backup of itself.
    names.sort(key=lambda name: not BEGINS_BACKUP.search((TESTS / name).read_bytes()))
    if after is not None:
        require(after in names, f"--after: {after} is not among the selected files")
        names = names[names.index(after) + 1:]
    require(names, f"no test file in {TESTS} is selected")
    return names


def with_includes(name: str) -> bytes:
    """The text of a file, and of every file that it sources directly or indirectly."""
    texts: dict[Path, bytes] = {}
    unread = [TESTS / name]
    while unread:
        file = unread.pop().resolve()
        if file in texts or not file.is_file():
            continue
        texts[file] = file.read_bytes()
        unread += [folder / path.decode() for path in SOURCE.findall(texts[file]) for folder in (file.parent, TESTS)]
    return b"\n".join(texts.values())
