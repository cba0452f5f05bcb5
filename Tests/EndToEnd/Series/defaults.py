"""Compares a node's variables before and after an upgrade. Each difference must be known not to change what an application sees."""

import re

from Generated.testbed import SETTINGS, connect
from ScriptHarness.checks import require
from ScriptHarness.cluster import Node, cluster

from .support import install_newer

HARMLESS = {
    "they differ between any two sessions or builds": r"version\w*|rand_seed\d|timestamp|pseudo_thread_id|character_sets_dir",
    "they had no effect in 10.11": r"(date|datetime|time)_format|max_tmp_tables|debug_no_thread_alarm|innodb_prefix_\w+|engine_condition_pushdown",
    "they belong to features that are off in both": r"wsrep_\w+|innodb_change_buffer\w+|innodb_defragment\w*|old_alter_table|performance_schema_\w+",
    "they concern storage and logs": r"binlog_\w+|max_binlog_total_size|ignore_db_dirs|slave_\w+|log_slow_always_query_time|"
                                     r"innodb_(adaptive_hash_index_cells|data_file_\w+|log_file_write_through|index_shrink|truncate_temp\w+)",
    "they belong to new features that a statement must ask for": r"mhnsw_\w+|redirect_url|new_mode",
    "the manual warns of the new cost model, which cannot be turned off": r"optimizer_\w+_(costs?|ratio)",
}
# A variable that 10.11 lacks, with the value that is equivalent to that series.
EQUIVALENT = {
    "block_encryption_mode": "aes-128-ecb", "character_set_collations": "", "max_tmp_session_space_usage": "0", "max_tmp_total_space_usage": "0",
    "transaction_isolation": "REPEATABLE-READ", "transaction_read_only": "OFF", "cset_narrowing": "off", "sargable_casefold": "off",
}


def variables(node: Node) -> dict[str, str]:
    with connect(node) as client:
        found = {name or "": value or "" for name, value in client.rows("SHOW VARIABLES")}
        switches = client.value("SELECT @@optimizer_switch")
    del found["optimizer_switch"]
    return found | dict(re.findall(r"(\w+)=(\w+)", switches))


def run(binary: str) -> str:
    with cluster(SETTINGS) as nodes:
        node = nodes.add(binary)
        before = EQUIVALENT | variables(node)
        install_newer(node)
        after = variables(node)
    changed = [name for name in sorted(before.keys() | after.keys()) if before.get(name) != after.get(name)]
    unknown = [f"{name}: {before.get(name)} -> {after.get(name)}" for name in changed if not re.fullmatch("|".join(HARMLESS.values()), name)]
    require(not unknown, "these variables have changed:\n" + "\n".join(unknown))
    return f"{len(changed)} of {len(after)} variables differ, and all are known to be harmless"
