"""Where a node and its resource agents log, as ha.cf says."""

from collections.abc import Mapping
from pathlib import Path

from heartbeat.config.ha_cf import HaConfig
from ipc.directories import NodeDirectories
from ipc.system_log import usual_facility


def agents_log(config: HaConfig, directories: NodeDirectories, node: str) -> dict[str, str]:
    """Where resource agents log, in the variables that their shell library reads: where this process does.

    Source: the library's `ha_log` and `ha_debug`; without these variables it writes to standard error, of which only
    the end is kept, and only of what failed.
    """
    logfile = logfile_of(config, directories)
    places = {"HA_LOGFILE": logfile, "HA_DEBUGLOG": config.debugfile}
    found = {name: str(path) for name, path in places.items() if path is not None}
    found["HA_DATEFMT"] = f"%Y-%m-%d %H:%M:%S {node} "  # as our own lines begin
    return {**found, "HA_LOGFACILITY": config.logfacility or "none", "HA_debug": str(config.debug)}


def facility_of(config: HaConfig, environ: Mapping[str, str]) -> str:
    """Under which the daemons' lines go to the system's log; empty: they don't."""
    return config.logfacility or ("" if config.no_facility else usual_facility(environ))


def logfile_of(config: HaConfig, directories: NodeDirectories) -> Path | None:
    """ha.cf's logfile; without any of logfile, debugfile and logfacility the node's own log directory has one."""
    if config.logfile is not None:
        return Path(config.logfile)
    if config.debugfile is None and config.logfacility is None:
        return directories.log / "ha-log"
    return None
