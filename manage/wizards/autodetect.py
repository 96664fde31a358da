"""Detect values for wizard parameters on the local machine."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from pathlib import Path

from ipc.system.linux_distribution import this_family
from manage.fencing.sbd.inspection.disks_and_daemons import power_timeout_for_disks
from manage.nodes.remote_execution.run_on_nodes import is_local_node

ROOT = Path("/")
_SETTING = re.compile(r"^\s*(\w+)\s*=?\s*(?:'([^']*)'|([^\s#]+))", re.MULTILINE)
"""Matches a postgresql.conf setting. Source: "Parameter Interaction via the Configuration File" in its manual."""
_VERSION = re.compile(r"/postgresql/(\d[\d.]*)/")


def with_detected_values(wizard: str, given: Mapping[str, str], nodes: Sequence[str] = ()) -> dict[str, str]:
    """Return the given values, plus any missing values that can be detected on this machine."""
    supplied = {name: text for name, text in given.items() if text}
    found: dict[str, str] = {}
    if wizard == "sbd" and "power_timeout" not in supplied:
        found = {"power_timeout": str(power_timeout_for_disks(supplied.get("devices", "").split(",")))}
    elif wizard == "postgresql" and supplied.get("pgdata", "").startswith("/"):
        found = _detect_postgresql(supplied)
    elif wizard == "postgresql-ha":
        found = _existing_database(supplied) if "pgdata" in supplied else _new_database(supplied.get("id", "db"))
    elif wizard == "service":
        found = {"node": next(filter(is_local_node, nodes), "")}
    elif wizard in ("aws-ip", "gcp-ip"):
        found = {"interface": _default_interface()}
    if wizard == "drbd" and "disk" in supplied:
        found = {"node": next(filter(is_local_node, nodes), ""), "peer": _only_peer(nodes)}
    elif wizard == "service" and "drbd:disk" in supplied:
        found |= {"drbd:peer": _only_peer(nodes)}
    return {**given, **{name: text for name, text in found.items() if text and name not in supplied}}


def _only_peer(nodes: Sequence[str]) -> str:
    others = [each for each in nodes if not is_local_node(each)]
    return others[0] if len(others) == 1 else ""


def _default_interface() -> str:
    """Return the interface of the default route with the lowest metric. Source: proc_net(5)."""
    rows = [line.split() for line in _text("/proc/net/route").splitlines()[1:]]
    return min(((int(row[6]), row[0]) for row in rows if row[7] == "00000000" and row[0] != "*"), default=(0, ""))[1]


def _detect_postgresql(supplied: Mapping[str, str]) -> dict[str, str]:
    """Detect PostgreSQL's paths and port. Debian's locations differ from the agent's defaults."""
    data = Path(supplied["pgdata"])
    config = supplied.get("config") or _debian_config(data)
    settings = _settings(config or str(data / "postgresql.conf"))
    pgctl = supplied.get("pgctl") or _debian_pgctl(data, config)
    is_debian = pgctl.startswith("/usr/lib/postgresql/") or config.startswith("/etc/postgresql/")
    sockets = settings.get("unix_socket_directories", "").split(",")[0].strip(' "')
    name = "-".join(Path(config).parts[3:5]) if config.startswith("/etc/postgresql/") else data.name
    return {
        "config": config,
        "pgctl": pgctl,
        "pgport": settings.get("port", ""),
        "socketdir": sockets if sockets.startswith("/") else "/var/run/postgresql" if is_debian else "",
        "logfile": f"/var/log/postgresql/postgresql-{name}.log" if is_debian else "",
    }


def _existing_database(supplied: Mapping[str, str]) -> dict[str, str]:
    """Detect the configuration file and the port. The database keeps its own access rules."""
    found = _detect_postgresql(supplied)
    is_debian = found["config"].startswith("/etc/postgresql/")
    return {"config": found["config"], "port": found["pgport"], "copy_config": "true" if is_debian else ""}


def _new_database(name: str) -> dict[str, str]:
    """Choose the data directory and the access rule. On Debian, the path selects the same version on all nodes."""
    version = _VERSION.search(_debian_pgctl(Path("/"), ""))
    home = "/var/lib/postgresql" if this_family().base == "Debian" else "/var/lib/pgsql"
    return {"pgdata": str(Path(home, version[1] if version else "", name)), "hba": "host all all samenet scram-sha-256"}


def _debian_config(data: Path) -> str:
    """Return the postgresql.conf that pg_createcluster created for a data directory, or an empty string."""
    for file in sorted(ROOT.glob("etc/postgresql/*/*/postgresql.conf")):
        name = f"/{file.relative_to(ROOT)}"
        if Path(_settings(name).get("data_directory", "")) == data:
            return name
    return ""


def _debian_pgctl(data: Path, config: str) -> str:
    """Return the path of Debian's pg_ctl for the data directory's version, or the newest if that is unknown."""
    programs = ROOT.glob("usr/lib/postgresql/[0-9]*/bin/pg_ctl")
    installed = sorted((each.parts[-3] for each in programs), key=lambda text: list(map(int, re.findall(r"\d+", text))))
    named = _VERSION.search(f"{config} {data}/")
    version = _text(str(data / "PG_VERSION")).strip() or (named[1] if named else "")
    if not installed and (not named or (ROOT / "usr/bin/pg_ctl").exists()):
        return ""
    return f"/usr/lib/postgresql/{version or installed[-1]}/bin/pg_ctl"


def _settings(file: str) -> dict[str, str]:
    return {name.lower(): quoted or plain for name, quoted, plain in _SETTING.findall(_text(file))}


def _text(file: str) -> str:
    path = ROOT / file.lstrip("/")
    try:
        return path.read_text(encoding="utf-8", errors="replace") if path.is_file() else ""
    except OSError, ValueError:
        return ""
