"""The ha.cf reference covers the parser's directives and states their real defaults."""

from pathlib import Path

import pytest

from heartbeat.config import ha_cf_directives as parser
from heartbeat.config.ha_cf import parse_ha_cf
from heartbeat.config.ha_cf_reference import DIRECTIVES, IGNORED_SECTION
from heartbeat.config.log_destinations import facility_of, logfile_of
from heartbeat.realtime_scheduling import PRIORITY_DEFAULT
from ipc.files.node_directories import NodeDirectories
from manage.nodes.joining import initial_config

INIT = " ('crm cluster init' writes "
ENTRIES = {entry.name: entry for entry in DIRECTIVES if entry.section != IGNORED_SECTION}
DEFAULTS = {name: entry.default.partition(INIT)[0] for name, entry in ENTRIES.items()}
COMPUTED = {"warntime", "initdead", "stop-grace", "streamport", "logfile", "logfacility", "rtprio"}


def config(*lines):
    result = parse_ha_cf("\n".join([*lines, "bcast eth0", "node a b"]).encode(), Path("ha.cf"), "a")
    assert result.config is not None, result.problems
    return result.config


def test_each_directive_of_the_parser_has_exactly_one_entry():
    documented = [entry.name.replace("-", "_") for entry in DIRECTIVES]
    assert sorted(documented) == sorted([*parser.DIRECTIVES, *parser.ACCEPTED, *parser.UNSUPPORTED])


@pytest.mark.parametrize("name", [name for name in DEFAULTS if name not in COMPUTED and DEFAULTS[name] != "none"])
def test_writing_the_documented_default_changes_nothing(name):
    assert config(f"{name} {DEFAULTS[name]}") == config()


def test_directives_without_a_default_are_unset():
    unset = {name for name in DEFAULTS if DEFAULTS[name] == "none" and hasattr(config(), name)}
    assert unset == {"arbiter", "ping", "watchdog", "stonith", "debugfile"}
    assert not any(getattr(config(), name) for name in unset)


def test_computed_defaults_match_the_parser():
    assert (DEFAULTS["warntime"], config("deadtime 8").warntime) == ("half of deadtime", 4000)
    assert (DEFAULTS["initdead"], config("deadtime 8").initdead) == ("twice deadtime", 16000)
    assert f"the default is {config('engine corosync').initdead // 1000}s" in ENTRIES["initdead"].description
    assert (config().settings().waits_for_stops, config("stop-grace 0").settings().waits_for_stops) == (True, False)
    assert f"{config('arbiter c').stop_grace // 1000}s by default with an arbiter" in ENTRIES["stop-grace"].description
    assert (DEFAULTS["streamport"], config().streamport) == ("the link's UDP port number", None)
    assert (DEFAULTS["rtprio"], config().rtprio) == (str(PRIORITY_DEFAULT), None)
    assert DEFAULTS["logfile"] == str(logfile_of(config(), NodeDirectories.from_environment({})))
    as_unit, by_hand = facility_of(config(), {"NOTIFY_SOCKET": "@unit"}), facility_of(config(), {})
    assert DEFAULTS["logfacility"] == f"{as_unit} under systemd, otherwise {by_hand or 'none'}"


def test_the_values_that_cluster_init_writes_are_documented():
    written = [line for line in initial_config.ha_cf("a", ()).splitlines() if not line.startswith("node ")]
    documented = [
        f"{name} {entry.default.partition(INIT)[2].removesuffix(')')}"
        for name, entry in ENTRIES.items()
        if INIT in entry.default and name not in ("node", "ucast")
    ]
    assert config(*documented) == config(*written) != config()
