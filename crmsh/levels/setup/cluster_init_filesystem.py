"""`crm cluster init -g` and `-o`: create a GFS2 or OCFS2 filesystem and mount it on all nodes."""

from __future__ import annotations

import os

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from manage.common.option_parser import REQUIRED, Option, Parsed
from manage.fencing.sbd.inspection.shared_disks import split_disks
from manage.stack.procedures import cluster_filesystem
from manage.stack.procedures.cluster_filesystem import Filesystem

STAGES = {
    "gfs2": Option("gfs2", ("-g", "--gfs2-device"), value=REQUIRED),
    "ocfs2": Option("ocfs2", ("-o", "--ocfs2-device"), value=REQUIRED),
}
"""The option that selects each stage."""
OPTIONS = (Option("lvm", ("-C", "--cluster-lvm2")), Option("mount_point", ("-m", "--mount-point"), value=REQUIRED))


def _wanted(options: Parsed) -> Filesystem:
    kinds = [kind for kind in STAGES if options.has(kind)]
    if len(kinds) != 1:
        raise CommandError("init: expected either -g DISK for GFS2, or -o DISK for OCFS2")
    disks, directory = split_disks(options.all(kinds[0])), options.get("mount_point", "/srv/clusterfs")
    if len(disks) > 1 and not options.has("lvm"):
        raise CommandError("init: a filesystem on several disks requires a shared volume group: add -C")
    if not (directory.startswith("/") and directory.isprintable()):
        raise CommandError(f"init: -m {directory!r}: expected an absolute path")
    return Filesystem(kinds[0], disks, os.path.normpath(directory), options.has("lvm"))


def check(session: ShellSession, options: Parsed) -> None:
    """Raise Failure if the filesystem could not work, or if creating it would destroy data."""
    wanted = _wanted(options)
    if options.words:
        cluster_filesystem.check(session, wanted)
        return
    if not (options.has("sbd_device") or options.has("diskless")):
        text = f"add -s DISK, or configure fencing first and then run 'crm cluster init {wanted.kind}'"
        raise CommandError(f"{wanted.kind.upper()} requires fencing: {text}")
    cluster_filesystem.check_before_init(wanted, options.get("name"), split_disks(options.all("sbd_device")))


def set_up(session: ShellSession, options: Parsed) -> None:
    """Create and mount the filesystem."""
    cluster_filesystem.set_up(session, _wanted(options))
