"""Compare a configured filesystem type and source with an entry in the kernel's mount table.

Mount helpers rewrite sources. For example, they replace the names of Ceph monitors with addresses, and backslashes with
slashes. A difference therefore counts only if both sides use the same notation. If in doubt, they are considered equal.
"""

from collections.abc import Collection

from ipc.text.address_parsing import parse_address

NETWORK = frozenset({"nfs", "nfs4", "efs", "cifs", "smbfs", "smb3", "ceph", "glusterfs", "lustre", "rozofs", "cvfs"})
"""Network filesystem types, whose server may be unresponsive."""
_FAMILIES = (
    frozenset({"ext2", "ext3", "ext4", "ext4dev"}),
    frozenset({"nfs", "nfs4", "efs"}),
    frozenset({"cifs", "smbfs", "smb3"}),
    frozenset({"overlay", "overlayfs"}),
    frozenset({"vfat", "msdos", "fat"}),
    frozenset({"ntfs", "ntfs3", "ntfs-3g"}),
)
_ANY_TYPE = frozenset({"", "none", "auto"})
_ONE_HOST = frozenset({"nfs", "nfs4"})
"""Types for which the mount table shows the server name as given. Others may show an address or another server."""


def is_network(fstype: str) -> bool:
    """Return whether a filesystem type depends on a server or FUSE process, and so may need `umount -f`."""
    return fstype in NETWORK or fstype == "fuse" or fstype.startswith("fuse.")


def is_other_type(wanted: str, shown: str, kernel_types: Collection[str]) -> bool:
    """Return whether the filesystem type in the mount table (`shown`) certainly differs from the configured one
    (`wanted`).

    This can be decided only for types that the kernel knows. Other types use a mount helper, whose mounts can show any
    type.
    """
    if wanted in _ANY_TYPE or wanted not in kernel_types or shown.startswith("fuse"):
        return False
    return wanted != shown and not any(wanted in family and shown in family for family in _FAMILIES)


def is_other_source(fstype: str, given: str, shown: str) -> bool:
    """Return whether two network shares or ZFS datasets are certainly different."""
    if fstype in ("cifs", "smbfs", "smb3") or given.startswith(("//", "\\\\")):
        return _is_other_share(given, shown)
    if fstype == "zfs":
        return given != shown
    ours, theirs = _export(given), _export(shown)
    if ours is None or theirs is None:
        return False
    if ours[1] != theirs[1]:
        return True
    return fstype in _ONE_HOST and _is_other_host(ours[0], theirs[0])


def _export(name: str) -> tuple[str, str] | None:
    """Split `server:/path`, `server:volume`, `a,b:/path` or Ceph's `user@cluster.name=/path` into servers and path."""
    if name.startswith("/"):
        return None
    for separator in (":/", "=/", ":"):
        servers, found, path = name.rpartition(separator)
        if found and servers:
            return servers, path.strip("/")
    return None


def _is_other_share(given: str, shown: str) -> bool:
    ours = given.replace("\\", "/").strip("/").casefold().split("/")
    theirs = shown.replace("\\", "/").strip("/").casefold().split("/")
    if len(ours) < 2 or len(theirs) < 2 or not shown.startswith(("//", "\\\\")):
        return False
    # Ignore the path below the share, which can also be given as a mount option.
    return ours[1] != theirs[1] or _is_other_host(ours[0], theirs[0])


def _is_other_host(one: str, other: str) -> bool:
    """Return whether two host names or IP addresses certainly refer to different hosts.

    For an address and a name, this is unknown, so the result is False. A short name is compared with the first label of
    a fully qualified name.
    """
    addresses = [parse_address(name.strip("[]").partition("%")[0]) for name in (one, other)]
    if None not in addresses:
        return addresses[0] != addresses[1]
    if any(addresses):
        return False
    names = [name.casefold().rstrip(".") for name in (one, other)]
    if all("." in name for name in names):
        return names[0] != names[1]
    return names[0].partition(".")[0] != names[1].partition(".")[0]
