"""Sets up Podman on lab nodes and builds container images without a registry."""

import io
import re
import shutil
import tarfile
from pathlib import Path

from ipc.system.programs import run_program
from lab.namespaces.node import Node

IMAGE = "localhost/small:1"
SETTINGS = {
    "containers.conf": '[containers]\ncgroups = "disabled"\n'
    'default_ulimits = ["nofile=1024:1024", "nproc=1000:1000"]\n'
    '[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "none"\n',
    "storage.conf": '[storage]\ndriver = "vfs"\nrunroot = "/run/containers/storage"\n'
    'graphroot = "/var/lib/lab-containers"\n',
}
"""Podman settings for lab nodes, which share the host's cgroups and cannot nest another overlay file system."""


def missing() -> str:
    """Return the reason why bundles cannot run on this host, or an empty string if they can."""
    for command in ("podman", "crun", "catatonit", "busybox"):
        if shutil.which(command) is None:
            return f"{command} is not installed"
    if not Path("/usr/lib/ocf/resource.d/heartbeat/podman").exists():
        return "resource-agents is not installed"
    return ""


def set_up(node: Node) -> None:
    """Configure Podman on a node. Call this after each boot."""
    node.run(["sh", "-c", "test -e /sys/fs/cgroup/cgroup.procs || mount -t cgroup2 none /sys/fs/cgroup"])
    for name, text in SETTINGS.items():
        node.run(["sh", "-c", f"mkdir -p /etc/containers && cat >/etc/containers/{name}"], stdin=text)


def busybox(scripts: dict[str, str], more: dict[str, bytes] | None = None) -> bytes:
    """Return an image archive that contains BusyBox and the given scripts and files."""
    applets = run_program(["busybox", "--list"]).output.split()
    links = {f"bin/{name}": "busybox" for name in applets if name != "busybox"}
    program = Path(shutil.which("busybox") or "").read_bytes()
    return files(
        {"bin/busybox": program, **{name: text.encode() for name, text in scripts.items()}, **(more or {})}, links
    )


def libraries(*programs: str) -> dict[str, bytes]:
    """Return the shared libraries that the programs need, keyed by their paths in an image."""
    linked = run_program(["ldd", *programs]).output
    return {path[1:]: Path(path).read_bytes() for path in re.findall(r"(/\S+) \(0x", linked)}


def with_libraries(*commands: str) -> bytes:
    """Return an image archive with only the given host commands and their libraries.

    Use it to test missing commands, which the BusyBox shell would provide as built-ins.
    """
    found = {f"bin/{name}": shutil.which(name) or "" for name in commands}
    return files({name: Path(path).read_bytes() for name, path in found.items()} | libraries(*found.values()), {})


def files(programs: dict[str, bytes], links: dict[str, str]) -> bytes:
    """Return a tar archive with the given programs and symbolic links, plus /tmp and /var/run."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        entry = tarfile.TarInfo("tmp")
        entry.type, entry.mode = tarfile.DIRTYPE, 0o1777
        archive.addfile(entry)
        for name, content in programs.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
        for name, target in {"var/run": "/run", **links}.items():
            entry = tarfile.TarInfo(name)
            entry.type, entry.linkname = tarfile.SYMTYPE, target
            archive.addfile(entry)
    return packed.getvalue()


def add_image(node: Node, name: str, archive: bytes) -> None:
    """Import an archive as a container image on a node."""
    path = node.directory / "image.tar"
    path.write_bytes(archive)
    node.run(["podman", "import", "--quiet", "--change", "ENV FROM_IMAGE=yes", str(path), name])
