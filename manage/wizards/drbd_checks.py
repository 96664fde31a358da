"""Checks both nodes before a wizard sets up DRBD, and detects the values that DRBD needs. Nothing is changed."""

from __future__ import annotations

import os
import re
import shlex
import uuid
from collections.abc import Iterator
from ipaddress import ip_address
from itertools import count

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import cluster_options
from cib.values.scalars import boolean_or
from crmd.recorded.fencer_adapter import devices_of
from ipc.system.linux_distribution import this_family
from manage.cib_backend import Backend, LiveBackend
from manage.configuration.checks.fencing_check import unreached_nodes
from manage.configuration.editing.working_copy import WorkingCopy
from manage.nodes.remote_execution.node_addresses import has_address
from manage.nodes.remote_execution.run_on_nodes import is_local_node, run_everywhere, run_on, script
from manage.procedures.procedure import ProcedureError
from manage.resources.operations.resource_roles import find_unmanaged
from manage.resources.secrets.new_secrets import can_store_secrets
from manage.state.status.queries import active_nodes, node_is_online
from manage.wizards.drbd_record import SetupRecord, read_record, require_overwritable
from manage.wizards.drbd_request import DrbdRequest
from ocf.lib.mounts import is_within, parse_mountinfo

COPY_S = 24 * 3600.0
"""The time limit for a command that reads all of a service's data."""
_FIRST_PORT = 7788
_SPARE_BYTES, _SPARE_FACTOR = 64 << 20, 1.2
"""The allowance for DRBD's metadata, and for ext4's journal, inode tables and reserved blocks."""
# Each line of the output is a name and a value.
_FACTS = """\
file=$1 disk=$2 size=$3 volume=$4 mount_point=$5; shift 5
for program in drbdadm rsync mkfs.ext4 dumpe2fs wipefs ss ${size:+lvcreate}; do
  command -v $program >/dev/null || echo "missing $program"
done
ls /usr/lib/ocf/resource.d/linbit/drbd /usr/lib/drbd/crm-*fence-peer* 2>/dev/null | sed 's/^/script /'
echo "version $(cat /sys/module/drbd/version 2>/dev/null || modinfo -F version drbd 2>/dev/null)"
echo "hostname $(uname -n)"
[ ! -e "$file" ] || echo "configured $file"
{ cat /etc/drbd.conf /etc/drbd.d/*.res; ls /sys/block; } 2>/dev/null | sed 's/^/drbd /'
ss -Htan 2>/dev/null | awk '{ sub(/.*:/, "", $4); print "port", $4 }'
sed 's/^/mount /' /proc/self/mountinfo
[ -z "$(ls -A "$mount_point" 2>/dev/null)" ] || echo "occupied $mount_point"
if [ -n "$size" ]; then
  vgs --noheadings --nosuffix --units b -o vg_free -S vg_shared=0 "$disk" 2>/dev/null | sed 's/^ */bytes /'
  ! lvs "$disk/$volume" >/dev/null 2>&1 || echo "volume $volume"
elif [ -b "$disk" ]; then
  echo "bytes $(blockdev --getsize64 "$disk")"
  echo "wwn $(lsblk --nodeps --noheadings --output WWN "$disk")"
fi
for directory; do
  printf 'resolved %s\\n' "$(readlink -m "$directory")"
  [ ! -d "$directory" ] || printf 'directory %s\\n' "$directory"
done
"""
_CONTENTS = """\
du -scB1 "$@" 2>/dev/null | awk 'END { print "bytes", $1 }'
{ find "$@" -printf 'passwd %u\\ngroup %g\\n'
  getfacl -RPsp "$@" | sed -nE 's/^default://; s/^user:([^:]+):.*/passwd \\1/p; s/^group:([^:]+):.*/group \\1/p'
} 2>/dev/null | awk '!seen[$0]++'
"""

type Facts = dict[str, list[str]]


class DrbdPlan(Struct, frozen=True):
    """A request that has passed the checks, with the values that were detected for it."""

    request: DrbdRequest
    record: SetupRecord
    addresses: dict[str, str]
    is_drbd_9: bool
    data_bytes: int
    units: tuple[str, ...] = ()
    """The systemd units of a service that the cluster does not manage yet."""

    @property
    def summary(self) -> str:
        request = self.request
        return (
            f"format {request.backing_device} on {' and '.join(request.nodes)} for DRBD (TCP port {self.record.port}), "
            f"and copy {', '.join(request.directories)} ({self.data_bytes >> 20} MiB) to it. "
            "The service stops for the end of the copy"
        )


def handlers(*, is_drbd_9: bool) -> dict[str, str]:
    """Return the handlers that keep the cluster from promoting outdated data."""
    suffix, unfence = (".9.sh", "unfence-peer") if is_drbd_9 else (".sh", "after-resync-target")
    return {"fence-peer": f"/usr/lib/drbd/crm-fence-peer{suffix}", unfence: f"/usr/lib/drbd/crm-unfence-peer{suffix}"}


def plan_setup(backend: Backend, copy: WorkingCopy, request: DrbdRequest) -> DrbdPlan:
    """Check the cluster and both nodes. Raises Failure. No check can be forced, because each protects the data."""
    if not (backend.live and can_store_secrets(backend) and is_local_node(request.node)):
        raise ProcedureError(
            "to set up a disk, run the wizard as root on the member that has the data, without a shadow CIB or a file"
        )
    current = WorkingCopy(copy.base)
    is_new = current.find(request.service) is None
    members = copy.root.xpath("resources/group[@id=$id]/primitive[@class='systemd']", id=request.service)
    units = tuple(each.get("type", "") for each in members if is_new)
    problems = list(_cluster_problems(current, request))
    _refuse(problems if units else [*problems, *_service_problems(backend, current, request)])
    arguments = (request.resource_file, request.disk, request.size, request.name, request.mount_point)
    command = script("drbd-facts", _FACTS, *arguments, *request.directories)
    facts = {node: _facts(text) for node, text in run_everywhere(request.nodes, command, "cannot check a node").items()}
    record = read_record(request)
    _refuse([each for node in request.nodes for each in _node_problems(request, node, facts[node], record)])
    command = script("data-contents", _CONTENTS, *request.directories)
    contents = _facts(run_everywhere([request.node], command, "cannot read the directories", COPY_S)[request.node])
    data_bytes = int(contents["bytes"][0])
    _refuse([*_pair_problems(request, facts, data_bytes), *_owner_problems(request, contents)])
    require_overwritable(request, record)
    if record is None:
        record = SetupRecord(request.backing_device, request.peer, *_free_minor_and_port(facts), str(uuid.uuid4()))
    elif (record.disk, record.peer) != (request.backing_device, request.peer):
        record = replace(record, disk=request.backing_device, peer=request.peer, filesystem=str(uuid.uuid4()), mounts=0)
    return DrbdPlan(request, record, _addresses(request), _is_drbd_9(facts[request.node]), data_bytes, units)


def _refuse(problems: list[str]) -> None:
    if problems:
        details = tuple(f"  {each}" for each in problems)
        raise ProcedureError("DRBD was not set up, and nothing was changed. Correct these problems", details)


def _facts(text: str) -> Facts:
    found: Facts = {}
    for name, _, value in (line.partition(" ") for line in text.splitlines()):
        if value:
            found.setdefault(name, []).append(value)
    return found


def _is_drbd_9(facts: Facts) -> bool:
    return not facts.get("version", ["8."])[0].startswith("8.")


def _cluster_problems(copy: WorkingCopy, request: DrbdRequest) -> Iterator[str]:
    options, members = cluster_options(copy.document), copy.member_names()
    fencing = devices_of(copy.document, concurrent=True, watchdog_ms=options.watchdog_timeout_ms)
    if not options.stonith_enabled or unreached_nodes(fencing, members, request.nodes):
        yield "both nodes need fencing, or a network partition splits the data. Run 'crm cluster fence-setup'"
    if not boolean_or(options.values.get("symmetric-cluster"), default=True):
        yield "the storage could not start anywhere, because symmetric-cluster is false"
    for node in request.nodes:
        if node not in members or not node_is_online(copy.cib, node):
            yield f"{node} is not an online cluster member"
    for pair in copy.root.iterfind(".//primitive/instance_attributes/nvpair[@name='drbd_resource']"):
        if pair.get("value") == request.name:
            yield f"the cluster already manages the DRBD resource {request.name}. Choose another drbd_resource"


def _service_problems(backend: Backend, copy: WorkingCopy, request: DrbdRequest) -> Iterator[str]:
    if not copy.root.xpath("resources/*[self::primitive or self::group][@id=$id]", id=request.service):
        yield f"service={request.service}: expected a group, or a primitive that is in no group or clone"
    elif others := set(active_nodes(copy.cib, request.service)) - {request.node}:
        yield f"{request.service} runs on {min(others)}, which therefore has the current data. Run the wizard there"
    else:
        yield from (
            f"{each.resource} cannot be stopped: {each.text}" for each in find_unmanaged(backend, [request.service])
        )


def _node_problems(request: DrbdRequest, node: str, facts: Facts, record: SetupRecord | None) -> Iterator[str]:
    scripts = {"/usr/lib/ocf/resource.d/linbit/drbd", *handlers(is_drbd_9=_is_drbd_9(facts)).values()}
    if missing := [*facts.get("missing", ()), *sorted(scripts.difference(facts.get("script", ())))]:
        install = this_family().install("drbd-utils", "rsync", "e2fsprogs", *["lvm2"] * bool(request.size))
        yield f"{node} lacks {', '.join(missing)}. Run '{install}' there"
    if "version" not in facts:
        yield f"the kernel of {node} has no drbd module. Install the module, or a kernel that includes it"
    if facts["hostname"] != [node]:
        yield f"{node} has the host name {facts['hostname'][0]}, but DRBD's fence handler needs the two to be equal"
    if record is None and "configured" in facts:
        yield f"{request.resource_file} exists on {node}. Choose another drbd_resource"
    if "volume" in facts and (record is None or record.disk != request.backing_device):
        yield f"the logical volume {request.backing_device} exists on {node}. Choose another drbd_resource"
    if "occupied" in facts:
        yield f"the mount point {request.mount_point} is not empty on {node}. Choose another id"
    if "bytes" not in facts:
        yield f"{request.disk} is not a {'local volume group' if request.size else 'block device'} on {node}"
    elif request.size and "volume" not in facts and (free := int(facts["bytes"][0])) < _size_bytes(request.size):
        yield f"the volume group {request.disk} has only {free >> 20} MiB free on {node}"
    mounts = parse_mountinfo("\n".join(facts.get("mount", ())))
    for directory, resolved in zip(request.directories, facts["resolved"], strict=True):
        if resolved != directory:
            yield f"{directory} is a symbolic link to {resolved} on {node}. Name the real directory"
        elif mount := next((each for each in mounts if is_within(each.directory, directory)), None):
            yield f"{directory} cannot be replaced on {node}, because {mount.source} is mounted on {mount.directory}"
        elif node == request.node and directory not in facts.get("directory", ()):
            yield f"{directory} is not a directory on {node}"
        elif node == request.node and is_within(os.path.realpath("/proc/self/cwd"), directory):
            yield f"the working directory is within {directory}. Run 'cd /' first"


def _size_bytes(size: str) -> int:
    return int(size[:-1]) << {"M": 20, "G": 30, "T": 40}[size[-1].upper()]


def _pair_problems(request: DrbdRequest, facts: dict[str, Facts], data_bytes: int) -> Iterator[str]:
    own, other = facts.values()
    if _is_drbd_9(own) != _is_drbd_9(other):
        yield f"the nodes have DRBD {own['version'][0]} and {other['version'][0]}. Install the same version on both"
    if "wwn" in own and own["wwn"] == other.get("wwn"):
        yield shared_disk_text(request)
    size = _size_bytes(request.size) if request.size else min(int(each["bytes"][0]) for each in (own, other))
    if size < (needed := int(data_bytes * _SPARE_FACTOR) + _SPARE_BYTES):
        yield f"{request.backing_device} has {size >> 20} MiB, but the directories need {needed >> 20} MiB"


def shared_disk_text(request: DrbdRequest) -> str:
    return f"both nodes see the same disk as {request.disk}, but DRBD needs a separate disk on each node"


def _owner_problems(request: DrbdRequest, contents: Facts) -> Iterator[str]:
    """Compare the IDs of the files' owners. The filesystem stores only numbers, which both nodes must read alike."""
    for database, kind, option in (("passwd", "user", "uid"), ("group", "group", "gid")):
        # getent fails if it does not find one of the names, but still prints the others.
        answers = run_on(request.nodes, ["getent", database, "--", "root", *contents.get(database, ())], 60.0)
        own, other = (dict(re.findall(r"(?m)^([^:\n]+):[^:\n]*:(\d+):", ran.out)) for ran in answers)
        if "root" not in own or "root" not in other:
            yield f"the {kind}s of the nodes could not be compared, because getent failed"
            continue
        for name, number in own.items():
            if name not in other:
                repair = shlex.join([f"{kind}add", "--system", f"--{option}", number, name])
                yield f"the {kind} {name} owns data, but does not exist on {request.peer}. Run '{repair}' there"
            elif other[name] != number:
                repair = shlex.join([f"{kind}mod", f"--{option}", number, name])
                yield (
                    f"the {kind} {name} has {option.upper()} {number} on {request.node}, but {other[name]} on "
                    f"{request.peer}, where it could not use its data. Run '{repair}' there, and change the owner of "
                    f"the files that 'find / -xdev -{option} {other[name]}' lists"
                )


def _free_minor_and_port(facts: dict[str, Facts]) -> tuple[int, int]:
    configured = "\n".join(line for each in facts.values() for line in each.get("drbd", ()))
    minors = set(map(int, re.findall(r"(?:\bdrbd|\bminor\s+)(\d+)\b", configured)))
    ports = {*re.findall(r"(?::|\bport\s+)(\d+)", configured), *(p for f in facts.values() for p in f.get("port", ()))}
    return next(each for each in count() if each not in minors), next(
        each for each in count(_FIRST_PORT) if str(each) not in ports
    )


def _addresses(request: DrbdRequest) -> dict[str, str]:
    """Return the given addresses, or those of the first cluster link, or those that each node's name resolves to."""
    links = [dict(each.addresses) for each in LiveBackend().client().messaging().links]
    known = request.addresses or next((each for each in links if set(request.nodes) <= set(each)), {})
    found = {}
    for node, other in (request.nodes, request.nodes[::-1]):
        # The other node resolves the name, because a node's own name often leads to a loopback address.
        words = [known[node]] if node in known else run_on([other], ["getent", "ahosts", node], 60.0)[0].out.split()
        found[node] = words[0] if words else ""
    usable = all(address and has_address(node, address) for node, address in found.items())
    if not usable or len({ip_address(each).version for each in found.values()}) > 1:
        example = ";".join(f"{node}:ADDRESS" for node in request.nodes)
        _refuse([f"no usable addresses for the replication are known. Set the parameter addresses to '{example}'"])
    return found
