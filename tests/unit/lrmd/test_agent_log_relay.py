"""Agents log to a spool file, which stays small."""

import time
from pathlib import Path

from lrmd.agent_log_errors import TAIL_BYTES
from lrmd.agent_log_relay import AgentLogRelay


def test_messages_reach_the_log_once_and_their_space_is_freed(tmp_path):
    log = tmp_path / "ha-log"
    environment = {"HA_LOGFILE": str(log), "HA_DEBUGLOG": str(log)}
    relay = AgentLogRelay(tmp_path, environment)
    assert environment["HA_LOGFILE"] == environment["HA_DEBUGLOG"] != str(log)
    spool, messages = Path(environment["HA_LOGFILE"]), (b"x" * 999 + b"\n") * 400
    for _ in range(3):
        with spool.open("ab") as file:
            file.write(messages)
        relay.flush()
    while not log.exists() or log.stat().st_size < 3 * len(messages) or spool.stat().st_blocks * 512 > 2 * TAIL_BYTES:
        time.sleep(0.01)
    assert log.read_bytes() == 3 * messages
    relay.set_enabled(False)
    assert environment["HA_LOGFILE"] == str(log)
