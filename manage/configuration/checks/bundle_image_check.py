"""Check that a bundle's container image has the programs that resource agents need."""

from __future__ import annotations

from pathlib import PurePosixPath

from cib.tree.xml import Element, to_line
from cib.values.validation_reports import Report
from ipc.system.programs import ProgramError, run_program

NEEDED = ("grep", "awk", "ps", "cat")
"""The programs that agents need in addition to `sh`."""
LIMIT_S = 20.0
_RUNTIMES = ("podman", "docker")
_NOT_EXECUTED = (126, 127)
"""The exit codes of podman and docker for a command that could not be executed."""
_PROGRAMS = (PurePosixPath("/bin"), PurePosixPath("/usr/bin"))
_CHECK_SCRIPT = 'for name; do command -v "$name" >/dev/null || echo "$name"; done'


def check_images(cib: Element, before: Element | None = None) -> list[Report]:
    """Warn if a bundle's container image lacks programs that are needed to run a primitive in it.

    Only bundles that contain a primitive and have changed since the CIB `before` are checked. Images that are not on
    this node are skipped, not pulled.
    """
    same = {to_line(each) for each in before.iter("bundle")} if before is not None else set()
    reports = []
    for bundle in cib.iter("bundle"):
        runtime = next((each for each in bundle if each.tag in _RUNTIMES), None)
        if runtime is None or bundle.find("primitive") is None or to_line(bundle) in same or _mounts_programs(bundle):
            continue
        image = runtime.get("image", "")
        if missing := _missing(str(runtime.tag), image):
            text = f"the image {image} lacks programs that resource agents need: add {', '.join(missing)} to the image"
            reports.append(Report("bundle.image", "warning", text, "bundle", bundle.get("id", "")))
    return reports


def _mounts_programs(bundle: Element) -> bool:
    targets = (each.get("target-dir", "") for each in bundle.iter("storage-mapping"))
    return any(place.is_relative_to(target) for target in targets for place in _PROGRAMS)


def _missing(runtime: str, image: str) -> list[str]:
    """Start a temporary container from an image, and return the required programs that are missing in it.

    The container uses none of the bundle's options, storage or network, so the check cannot disturb the bundle.
    """
    options = ["--rm", "--pull=never", "--network=none", "--entrypoint=/bin/sh"]
    command = [runtime, "run", *options, "--", image, "-c", _CHECK_SCRIPT, "sh", *NEEDED]
    try:
        done = run_program(command, check=False, timeout_s=LIMIT_S)
    except ProgramError:
        return []
    if done.code in _NOT_EXECUTED and "/bin/sh" in done.errors:
        return ["sh"]
    return [name for name in NEEDED if name in done.output.split()]
