"""Derive the log destinations of the daemons and resource agents from ha.cf."""

from collections.abc import Mapping
from pathlib import Path

from heartbeat.config.ha_cf import HaConfig
from ipc.files.node_directories import NodeDirectories
from ipc.log.syslog import usual_facility


def agents_log(config: HaConfig, directories: NodeDirectories, node: str) -> dict[str, str]:
    """Return the environment variables that make resource agents log to the same destinations as the daemon.

    `ha_log` and `ha_debug` in the agents' shell library read these variables. Without them, agents log to standard
    error and most messages are lost, because the cluster keeps only the last output of failed operations.
    """
    logfile = logfile_of(config, directories)
    places = {"HA_LOGFILE": logfile, "HA_DEBUGLOG": config.debugfile}
    found = {name: str(path) for name, path in places.items() if path is not None}
    found["HA_DATEFMT"] = f"%Y-%m-%d %H:%M:%S {node} "  # the same prefix as the daemons' lines
    return {**found, "HA_LOGFACILITY": config.logfacility or "none", "HA_debug": str(config.debug)}


def facility_of(config: HaConfig, environ: Mapping[str, str]) -> str:
    """Return the daemons' syslog facility, or an empty string if the system log is not used."""
    return config.logfacility or ("" if config.no_facility else usual_facility(environ))


def logfile_of(config: HaConfig, directories: NodeDirectories) -> Path | None:
    """Return the configured log file, or the default one if ha.cf sets no log destination at all."""
    if config.logfile is not None:
        return Path(config.logfile)
    if config.debugfile is None and config.logfacility is None:
        return directories.log / "ha-log"
    return None
