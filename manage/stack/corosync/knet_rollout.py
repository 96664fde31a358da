"""Plans the conversion of corosync.conf to knet, and installs the result on all nodes. The functions raise Failure.

Nodes with different transports cannot communicate, so the files are replaced only while Corosync is stopped everywhere.
An interrupted conversion can be repeated from any node.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import node_id, voters
from crmd import pacemaker_cib_mirror
from heartbeat.config.corosync_conf import BYTES_MAX, BadConf, config_digest, encoded, parse, readable
from heartbeat.config.corosync_nodes import ListedNode
from heartbeat.corosync import config_files
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.text.integer_parsing import is_number
from ipc.tool_error import Failure
from manage.cib_backend import BackendError, FileBackend
from manage.nodes.remote_execution.run_on_nodes import (
    is_local_node,
    put_file,
    require_success,
    run_everywhere,
)
from manage.stack.corosync import knet_conversion, local_corosync
from manage.stack.corosync.config_change_risks import file_risks
from manage.stack.corosync.config_rollout import refuse

BACKUP_SUFFIX = ".bak"
_STEP_S = 60.0
_UNCHANGED = "corosync.conf was not changed."
_PRIMARY_ADDRESS = re.compile(r" inet6? ([0-9a-f.:]+/\d+) (?!.*\b(?:secondary|temporary|deprecated)\b)")
_REQUIRE_STOPPED = """\
found=0; pgrep -x corosync >/dev/null || found=$?
[ $found != 0 ] || echo "Corosync is running" >&2
[ $found = 1 ]
"""
_VALIDATE = """\
corosync -v | grep -q "version '[3-9]" || { echo "knet needs Corosync 3 or later" >&2; exit 1; }
copy=$(mktemp); trap 'rm -f "$copy"' EXIT
cat >"$copy"; corosync -t -c "$copy" >&2
"""
_BACK_UP = f'cp -p --backup=numbered "$1" "$1{BACKUP_SUFFIX}"; sync "$1{BACKUP_SUFFIX}"'


class Conversion(Struct, frozen=True):
    """The planned conversion of a cluster."""

    before: str
    after: str
    transports: Mapping[str, str]
    """The old transport of each node, or "" if its file already uses knet."""
    renumbered: Sequence[ListedNode]

    @property
    def pending(self) -> list[str]:
        """The nodes whose file needs converting."""
        return [node for node, transport in self.transports.items() if transport]


def plan() -> Conversion:
    """Read every node's corosync.conf, and check that all copies convert to the same configuration."""
    before = local_corosync.read_text()
    with local_corosync.conf_errors_as_failure():
        root = parse(before)
        found = knet_conversion.named_nodes(root, _cib_node_ids())
        nodes = knet_conversion.with_knet_ids(root, found)
        names = [node.name for node in nodes]
        if not any(map(is_local_node, names)):
            raise BadConf(f"this machine's node name is not among the cluster's nodes ({', '.join(names)})")
    renumbered = [new for old, new in zip(found, nodes, strict=True) if old != new]
    texts = _run(names, f'head -c {BYTES_MAX + 1} "$1"', "cannot read corosync.conf on all nodes")
    nodes = [node if node.addresses else _with_addresses(node, texts[node.name]) for node in nodes]
    with local_corosync.conf_errors_as_failure():
        after = knet_conversion.converted(before, nodes)
        digest, transports = config_digest(parse(readable(after))), {}
    for name, text in texts.items():
        with _in_file_of(name):
            transports[name] = knet_conversion.old_transport(parse(text))
            if config_digest(parse(knet_conversion.converted(text, nodes))) != digest:
                raise BadConf(f"the settings differ from this node's: compare them with 'crm corosync diff {name}'")
    return Conversion(before, after, transports, renumbered)


def install(conversion: Conversion) -> None:
    """Validate the converted file on all nodes, back up the old files, and replace them."""
    nodes, root, content = list(conversion.transports), parse(conversion.after), encoded(conversion.after)
    with local_corosync.conf_errors_as_failure():
        refuse([risk for risk in file_risks(root) if risk.kind != "timing"], can_force=False)
    stop = "Run 'crm cluster stop --all', which stops all services, and repeat the command."
    _run(nodes, _REQUIRE_STOPPED, "changing the transport would split a running cluster", f"{_UNCHANGED} {stop}")
    _run(nodes, _VALIDATE, "Corosync rejects the converted file", given=content + config_files.LOG_TO_STDERR)
    if root.get("totem.crypto_hash", "none") != "none" and (root.all("totem.keyfile") or not root.all("totem.key")):
        key = str(config_files.key_file(root))
        if len(set(_run(nodes, 'sha256sum <"$1"', "cannot read Corosync's key", path=key).values())) > 1:
            text = f"{key} differs between the nodes: distribute one copy with 'crm cluster copy'"
            raise Failure(exit_codes.UNSAFE, text, (f"  {_UNCHANGED}",))
    _run(conversion.pending, _REQUIRE_STOPPED + _BACK_UP, "cannot back up corosync.conf on all nodes")
    repeat = "The nodes may use different transports. Keep Corosync stopped on all nodes until this command succeeds."
    written = put_file(conversion.pending, str(local_corosync.conf_path()), content)
    require_success("the conversion is incomplete", written, repeat)
    # Nothing prevents a start of Corosync between the earlier check and the write.
    _run(nodes, _REQUIRE_STOPPED, "the files were converted, but Corosync may have started with an old file", stop)


def _cib_node_ids() -> dict[str, int]:
    """Return the node IDs in Pacekeeper's stored CIB, or else in Pacemaker's. An ID that is not a number becomes 0."""
    for directory in (NodeDirectories.from_environment().cib, pacemaker_cib_mirror.DIRECTORY):
        try:
            document = FileBackend(str(directory / "cib.xml")).parsed()
        except BackendError:
            continue
        ids = {name: node_id(document, name) for name in voters(document)}
        return {name: int(word) if is_number(word) else 0 for name, word in ids.items()}
    return {}


def _with_addresses(node: ListedNode, text: str) -> ListedNode:
    listing = _run([node.name], "ip -o address show", "cannot list the IP addresses")[node.name]
    with _in_file_of(node.name):
        addresses = knet_conversion.bound_addresses(parse(text), node.name, _PRIMARY_ADDRESS.findall(listing))
    return replace(node, addresses=addresses)


@contextmanager
def _in_file_of(node: str) -> Iterator[None]:
    try:
        yield
    except BadConf as error:
        raise Failure(exit_codes.CONFIG, error.at(f"{node}:{local_corosync.conf_path()}")) from None


def _run(
    nodes: Sequence[str], script: str, failure: str, advice: str = _UNCHANGED, *, given: bytes = b"", path: str = ""
) -> dict[str, str]:
    """Run a script that must succeed on every node, and return its output. `$1` is `path`, or else corosync.conf."""
    command = ["sh", "-ec", f'PATH="$PATH:/usr/sbin:/sbin"\n{script}', "sh", path or str(local_corosync.conf_path())]
    return run_everywhere(nodes, command, failure, _STEP_S, given=given, advice=advice)
