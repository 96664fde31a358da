"""Checks, without changing anything, that this node has the files, programs and users that one resource needs."""

from __future__ import annotations

import grp
import os
import pwd
import re
import shutil
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import PurePath

lazy from cryptography import x509

from ipc.system.programs import run_program
from manage.health.failover_readiness.node_facts import Certainty, ResourceFacts, Unmet
from ocf.lib.run_program import SYSTEM_PATH

PROGRAM_S = 5.0
"""The timeout of each program that a check runs."""
_FILE_BYTES_MAX = 1 << 20
_NOBODY = 65534
_PACKAGED = ("/usr/bin/", "/usr/sbin/", "/usr/lib", "/bin/", "/sbin/", "/lib")
_VOLATILE = ("/run/", "/var/run/")
_INSTALLED = ("/usr/", "/bin/", "/sbin/", "/lib/", "/etc/")
"""Earlier resources are not expected to create files in these directories."""


class Requirements:
    """Collects the results for one resource in `facts`."""

    def __init__(self, mount_points: Mapping[str, str], provider_of: Callable[[str], str]) -> None:
        """Start without results.

        `mount_points` maps the directories that the cluster mounts during a failover to their resources. `provider_of`
        returns a resource that starts earlier and may create a missing `file`, `device` or `interface`, or "".
        """
        self.facts = ResourceFacts()
        self._mount_points, self._provider_of = mount_points, provider_of

    def report(self, kind: str, subject: str, text: str, certainty: Certainty = "certain", output: str = "") -> None:
        if (unmet := Unmet(kind, subject, text, certainty, output)) not in self.facts.unmet:
            self.facts.unmet.append(unmet)

    def missing(self, kind: str, subject: str, text: str, certainty: Certainty = "certain") -> None:
        """Report a missing object, which is no obstacle if the failover itself may create it."""
        if not self.may_appear(kind, subject):
            self.report(kind, subject, text, certainty)

    def may_appear(self, kind: str, subject: str) -> bool:
        """Return whether a failover may create a missing object. If so, report it as not checked."""
        provider = self._provider_of(kind if kind in ("device", "interface") else "file")
        if subject.startswith(_VOLATILE):
            text = f"{subject} may be created during the start"
        elif provider and not subject.startswith(_INSTALLED):
            text = f"{subject} may be available only after {provider} has started"
        else:
            return False
        self.report(kind, subject, text, "not-checked")
        return True

    def is_visible(self, path: str) -> bool:
        """Return whether a path is outside the storage that a failover mounts. If not, report it as not checked."""
        for resolve in (os.path.normpath, os.path.realpath):
            resolved = PurePath(resolve(path))
            for directory in map(str, (resolved, *resolved.parents)):
                if resource := self._mount_points.get(directory):
                    text = f"the files in {directory} are available only after {resource} has mounted it"
                    self.report("shared-storage", directory, text, "not-checked")
                    return False
        return True

    def program(self, name: str, certainty: Certainty = "certain") -> bool:
        """Require an executable, given by its path or its name. Return whether it was found."""
        if os.path.isabs(name) and not self.is_visible(name):
            return False
        if shutil.which(name, path=SYSTEM_PATH) or shutil.which(name):
            return True
        text = f"{name} is not {'executable' if os.path.exists(name) else 'installed'}"
        (self.missing if os.path.isabs(name) else self.report)("program", name, text, certainty)
        return False

    def user(self, name: str, certainty: Certainty = "certain") -> pwd.struct_passwd | None:
        """Require a user account. Return None if it is missing, or if `name` is empty or a UID, which needs none."""
        if name in ("", "root") or name.isdecimal():
            return None
        try:
            account = pwd.getpwnam(name)
        except KeyError:
            self.report("user", name, f"the user {name} does not exist", certainty)
            return None
        self.facts.uids[name] = account.pw_uid
        return account

    def group(self, name: str) -> None:
        try:
            if not name.isdecimal():
                grp.getgrnam(name)
        except KeyError:
            self.report("user", name, f"the group {name} does not exist")

    def libraries(self, program: str) -> None:
        """Require the shared libraries of a program that no package has installed."""
        if os.geteuid() or program.startswith(_PACKAGED):
            return
        # The service's user may be able to replace the program, so root must not load it.
        output = run_program(
            ["ldd", program], user=_NOBODY, group=_NOBODY, extra_groups=[], env={"PATH": SYSTEM_PATH},
            timeout_s=PROGRAM_S, check=False,
        ).output  # fmt: skip
        for name in re.findall(r"(\S+) => not found", output):
            self.report("program", name, f"{program} needs the missing library {name}", "if-different")

    def file(self, path: str, certainty: Certainty = "certain", reader: pwd.struct_passwd | None = None) -> bool:
        """Require a file or directory that `reader` can read. Return whether it exists."""
        if not os.path.isabs(path) or not self.is_visible(path):
            return False
        if not os.path.exists(path):
            self.missing("file", path, f"{path} does not exist", certainty)
            return False
        if reader is not None and not _can_read(reader, path):
            self.report("permission", path, f"the user {reader.pw_name} cannot read {path}", certainty)
        return True

    def certificate(self, path: str, reader: pwd.struct_passwd | None = None) -> None:
        """Require a TLS key or certificate that a configuration file names, possibly in an inactive section."""
        if not self.file(path, "if-different", reader):
            return
        with suppress(ValueError):  # a key, or a directory of certificates
            end = x509.load_pem_x509_certificate(self.read(path).encode(errors="replace")).not_valid_after_utc
            if end < datetime.now(UTC):
                self.report("certificate", path, f"the certificate {path} expired on {end:%Y-%m-%d}", "if-different")

    def read(self, path: str) -> str:
        """Return the text of a regular file, or "" if it is unavailable."""
        if self.is_visible(path) and os.path.isfile(path):
            with suppress(OSError), open(path, encoding="utf-8-sig", errors="surrogateescape") as file:
                return file.read(_FILE_BYTES_MAX)
        return ""


def _can_read(account: pwd.struct_passwd, path: str) -> bool:
    """Let the kernel decide, so that ACLs and the parent directories count."""
    if account.pw_uid == os.geteuid():
        return os.access(path, os.R_OK)
    groups = os.getgrouplist(account.pw_name, account.pw_gid)
    return not run_program(
        ["test", "-r", path], user=account.pw_uid, group=account.pw_gid, extra_groups=groups,
        env={"PATH": SYSTEM_PATH}, timeout_s=PROGRAM_S, check=False,
    ).code  # fmt: skip
