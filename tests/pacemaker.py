"""Finds and runs the Pacemaker tools that tests compare with.

The tests prefer Pacemaker 3 to 2.1. On a host without it, `python -m tests.pacemaker` caches a Debian 13 root
filesystem that provides it. Set PACEKEEPER_PACEMAKER_ROOT to use a particular root filesystem, such as `/`.
"""

import os
import subprocess
import sys
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path

import pytest
from lxml import etree

from cib.values.scalars import compare_versions
from manage.importers.pacemaker_and_heartbeat.option_names import use_option_names_of
from tests.roots import images

ROOT_VARIABLE = "PACEKEEPER_PACEMAKER_ROOT"
_IMAGE = (13, "pacemaker-cli-utils")
_MEMBERSHIP_STATES = {"in_ccm": ("false", "true"), "crmd": ("offline", "online")}


@dataclass(frozen=True)
class Pacemaker:
    """The Pacemaker installation in a root filesystem."""

    root: Path

    @property
    def schemas(self) -> Path:
        return self.root / "usr/share/pacemaker"

    @cached_property
    def feature_set(self) -> str:
        return etree.fromstring(self.run("cibadmin", "--empty", check=True).stdout).get("crm_feature_set")

    @property
    def is_version_3(self) -> bool:
        return compare_versions(self.feature_set, "3.20.0") >= 0

    def run(
        self, tool: str, *arguments: str | Path, check: bool = False, timeout: float = 300, **variables: str
    ) -> subprocess.CompletedProcess[str]:
        """Run a tool with additional environment variables. It uses its own libraries, but the host's files."""
        environment = {**os.environ, "LC_ALL": "C", "TZ": "UTC", "PCMK_schema_directory": str(self.schemas)}
        return subprocess.run(
            [*self._loader, self.root / "usr/sbin" / tool, *arguments],
            env=environment | variables,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=timeout,
            check=check,
        )

    def validates(self, document: bytes) -> bool:
        """Return whether a CIB conforms to Pacemaker's copy of the schema that it names.

        crm_verify cannot answer this, because version 3 also reports semantic errors as schema violations.
        """
        root = etree.fromstring(document)
        return _schema(self.schemas / f"{root.get('validate-with')}.rng").validate(root)

    def convert(self, document: bytes) -> bytes:
        """Rewrite a CIB in this version's notation.

        Since 2.1.8, the scheduler reads a CIB with a newer feature set as an empty cluster. Before 2.1.7, `in_ccm` and
        `crmd` held states instead of timestamps.
        """
        root = etree.fromstring(document)
        if compare_versions(root.get("crm_feature_set", "0"), self.feature_set) > 0:
            root.set("crm_feature_set", self.feature_set)
        use_option_names_of(self.feature_set, root)
        if not self.is_version_3:
            if root.get("validate-with") in ("pacemaker-3.10", "pacemaker-4.0"):
                root.set("validate-with", "pacemaker-3.9")
            for state in root.iter("node_state"):
                for name, words in _MEMBERSHIP_STATES.items():
                    if state.get(name, "").isdigit():
                        state.set(name, words[state.get(name) != "0"])
        return etree.tostring(root)

    @cached_property
    def _loader(self) -> tuple[str | Path, ...]:
        if self.root == Path("/"):
            return ()
        loader = (self.root / "usr/bin/ld.so").resolve()
        return loader, "--library-path", loader.parent


@cache
def _schema(path: Path) -> etree.RelaxNG:
    return etree.RelaxNG(file=str(path))


def _find(root: Path) -> Pacemaker | None:
    """Return the installation in `root`, unless it is missing or Pacekeeper's tools have replaced it."""
    found = Pacemaker(root)
    if not os.access(root / "usr/sbin/cibadmin", os.X_OK):
        return None
    return None if "pacekeeper" in found.run("cibadmin", "--version", check=True).stdout.lower() else found


def _preferred() -> Pacemaker | None:
    if root := os.environ.get(ROOT_VARIABLE):
        if found := _find(Path(root).absolute()):
            return found
        raise ValueError(f"{ROOT_VARIABLE} is {root}, which does not contain Pacemaker's usr/sbin/cibadmin")
    return INSTALLED if INSTALLED and INSTALLED.is_version_3 else _find(images.path(*_IMAGE)) or INSTALLED


INSTALLED = _find(Path("/"))
PEER = _preferred()
needs_peer = pytest.mark.skipif(PEER is None, reason="Pacemaker's tools are not installed")

if __name__ == "__main__" and not (PEER and PEER.is_version_3):
    if os.geteuid() != 0:
        sys.exit("cannot install Pacemaker 3: root privileges are required")
    try:
        images.image(*_IMAGE)
    except (images.CannotBootstrap, subprocess.CalledProcessError) as error:
        sys.exit(f"cannot install Pacemaker 3: {error}")
