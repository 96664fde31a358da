"""Lists the agents, scripts and settings that the cluster itself needs outside its own directories, without I/O.

The files of the resources are listed by `crm resource files` instead.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from pathlib import PurePosixPath

from cib.configuration import ConfiguredResource, resources
from cib.document import Document
from ipc.system.linux_distribution import SETTINGS_DIRECTORIES
from lrmd.agent_environment import DEFAULT_OCF_ROOT
from manage.installation.system.system_files import CONSOLE_OPTIONS
from manage.installation.system.unit_stop_hooks import ON_COROSYNC

SETTINGS = (
    PurePosixPath(CONSOLE_OPTIONS),
    *(PurePosixPath(directory, name) for directory in SETTINGS_DIRECTORIES for name in ("heartbeat", "sbd")),
)
"""Settings files that administrators edit. They are saved even if a package owns them."""
_UNITS = PurePosixPath("/etc/systemd/system")
_DROP_INS = (_UNITS / "heartbeat.service.d", _UNITS / "resource-agents-deps.target.d", _UNITS / "sbd.service.d")
PLACED = (_UNITS / "heartbeat.service.d/pacemaker.conf", _UNITS / ON_COROSYNC)
"""Drop-ins that are installed only once the machine is a node. Restoring them earlier would start Pacemaker."""
BOOTH = PurePosixPath("/etc/booth")
_FILES_OF_DEVICES = ("identity_file", "password_script", "passwd_script")
"""The common fence agent parameters that name a file."""
_KEEPALIVED = PurePosixPath("/etc/keepalived")
"""The directory in which a keepalived import creates notify wrappers. Each has a sudoers file of the same name."""
_PATH = re.compile(r"(?<![\w/.:$}-])/[\w/.+@-]+")
_NOT_LASTING = ("run", "var", "tmp", "dev", "proc", "sys")


def programs(document: Document) -> list[PurePosixPath]:
    """Return the paths at which a backup should look for the agents, alert scripts and fencing
    credentials that the CIB uses.

    Some of the paths may not exist.
    """
    found = [path for resource in resources(document) for path in _resource_files(resource)]
    found += [
        *_alerts(document),
        *files_with_references(document),
        *referenced_paths(_values(document, "track", "script")),
    ]
    for alert in (path for path in _alerts(document) if path.parent == _KEEPALIVED):
        found += [PurePosixPath("/etc/sudoers.d", alert.name.replace(".", "_")), PurePosixPath("/usr/bin/sudo")]
    found += [PurePosixPath("/usr/sbin/keepalived")] * bool(_values(document, "ipvs", "config"))
    return _plain(found)


def files_with_references(document: Document) -> list[PurePosixPath]:
    """Return the alert scripts that wrap keepalived notify scripts, which a backup must scan for further paths."""
    return _plain([path for path in _alerts(document) if path.parent == _KEEPALIVED])


def referenced_paths(texts: Iterable[str]) -> list[PurePosixPath]:
    """Return the absolute paths mentioned in `texts`, so that a backup can include those files.

    Paths in runtime directories are skipped. So is keepalived.conf, because restoring it would make the system's
    keepalived claim the virtual IPs at the next boot.
    """
    lines = (line for text in texts for line in text.splitlines() if not re.match(r"(@\S+)?\s*(#|path\s)", line))
    paths = _plain([PurePosixPath(path) for line in lines for path in _PATH.findall(line)])
    return [path for path in paths if path.name != "keepalived.conf" and "".join(path.parts[1:2]) not in _NOT_LASTING]


def _alerts(document: Document) -> list[PurePosixPath]:
    return [PurePosixPath(alert.get("path", "")) for alert in document.root.iterfind("configuration/alerts/alert")]


def _values(document: Document, agent: str, parameter: str) -> list[str]:
    """Return all configured values of a parameter of an ocf:pacekeeper agent."""
    path = f".//primitive[@provider='pacekeeper'][@type='{agent}']/instance_attributes/nvpair[@name='{parameter}']"
    return [pair.get("value", "") for pair in document.root.iterfind(path)]


def directories(document: Document) -> list[PurePosixPath]:
    """Return the directories that hold supporting files: OCF providers, the cluster's drop-ins and booth's files."""
    found = [*_DROP_INS]
    for resource in resources(document):
        if resource.standard == "ocf":
            found.append(PurePosixPath(f"{DEFAULT_OCF_ROOT}/resource.d/{resource.provider}"))
            if resource.type == "booth-site":
                found.append(BOOTH)
    return _plain(found)


def _resource_files(resource: ConfiguredResource) -> Iterator[PurePosixPath]:
    if resource.standard == "ocf":
        yield PurePosixPath(f"{DEFAULT_OCF_ROOT}/resource.d/{resource.provider}/{resource.type}")
    elif resource.standard == "stonith":
        yield PurePosixPath(f"/usr/sbin/{resource.type}")
        yield from (PurePosixPath(resource.parameters.get(name, "")) for name in _FILES_OF_DEVICES)


def _plain(paths: list[PurePosixPath]) -> list[PurePosixPath]:
    return [path for path in dict.fromkeys(paths) if path.root == "/" and ".." not in path.parts]
