"""Convert cman fence devices to stonith resources, and fence methods to fencing levels.

Source: fenced(8), and fence_node(8) for unfencing.
"""

from __future__ import annotations

import re
from collections import Counter
from pathlib import PurePath

from msgspec import Struct, field

from cib.configuration import cluster_options, fencing_devices, fencing_topology
from cib.values.scalars import is_name
from manage.configuration.editing.working_copy import WorkingCopy
from manage.importers.cman.xml_elements import Tag, by_name, note_unused, pairs
from manage.importers.proposal import Verdict
from manage.importers.proposal_builder import ProposalBuilder
from manage.resources.agents.metadata import read_metadata

_BY_HAND = ("fence_manual", "fence_ack_manual")
_BY_DISK = ("fence_sbd", "external/sbd")
_KDUMP_WAIT_S = 60
_WAITS_S = {"login_timeout": 5, "power_wait": 0, "power_timeout": 20}
"""The wait parameters of fence agents, with their usual defaults."""
_RESERVE_DISKS = ("fence_scsi", "fence_mpath")
_PLUG_NAMES = ("uuid", "port", "plug", "modulename", "module_name", "blade", "fm", "vmname")
"""Historical parameter names for the outlet or guest, by precedence. Current agents use one, also for UUIDs."""
_OWN_PLUG_NAMES = {"fence_xvm": "domain", "fence_virt": "domain", "fence_lpar": "partition"}
_RENAMED = {"hostname": "ipaddr", "udpport": "ipport", "timeout": "ipmitool_timeout"}
"""Renamed parameters. They are converted only if the agent lacks the old name, which custom agents may use."""
_ON_WHEN_GIVEN = ("secure", "ssl", "ssl_secure", "ssl_insecure", "notls", "inet4_only", "inet6_only", "missing_as_off")
"""Flags that current agents enable whenever they are present. In cman's agents, the value 0 disabled them."""
_RESERVED = re.compile(r"pcmk_.*|CRM_meta_.*|provides|stonith-timeout")
"""Parameters that would control the cluster instead of reaching the agent. The preview lists them as not imported."""
_ALWAYS_TLS = ("fence_ilo", "fence_ilo2")
_ACTIONS = {"reboot": "reboot", "off": "off", "disable": "off", "on": "on", "enable": "on"}


class _DeviceEntry(Struct):
    """A `<device>` entry in a fence method: one action of one device on one node."""

    tag: Tag
    name: str
    agent: str
    parameters: dict[str, str]
    plug: str
    action: str
    delay_s: int
    longest_s: int
    """The longest time that the agent may need to log in, power off and power on."""


class _Device(Struct):
    """A stonith resource to be created.

    Nodes share one resource if their `<device>` entries differ only in the plug.
    """

    name: str
    agent: str
    parameters: dict[str, str]
    unfences: bool
    plugs: dict[str, str] = field(default_factory=dict)
    id: str = ""


def convert_fencing(cluster: Tag, nodes: dict[str, str], copy: WorkingCopy, builder: ProposalBuilder) -> bool:
    """Convert the fencing configuration, and return whether fencing will be enabled. Raises NotImported."""
    options = cluster_options(copy.document)
    is_on = options.stonith_enabled
    # SBD replaces the quorum disk as the last level, after the imported devices, unless a topology already exists.
    sbd = sbd_devices(copy) if cluster.below("quorumd") and not fencing_topology(copy.document) else []
    for tag in cluster.below("fence_daemon"):
        _note_daemon_options(tag, builder)
    known = by_name(cluster.below("fencedevices", "fencedevice"))
    tags = cluster.below("clusternodes", "clusternode")
    if there := [device.id for device in fencing_devices(copy.document) if device.id not in sbd]:
        for tag in (*known.values(), *(each for node in tags for each in node.children if "fence" in each.name)):
            tag.mark_handled()
        text = (
            "the fence devices in the file are not imported, because the cluster already has its own "
            f"({', '.join(there)})"
        )
        builder.note(Verdict.DIFFERS, None, text)
        return is_on
    devices: dict[object, list[_Device]] = {}
    levels: dict[str, list[list[_Device]]] = {}
    for number, tag in enumerate(tags, 1):
        node = nodes[tag.needed("name").lower()]
        methods = [uses for method in tag.below("fence", "method") if (uses := _method(method, known, builder))]
        if not methods and not sbd:
            advice = "with fencing enabled, the node's resources do not fail over until you confirm that it is down"
            builder.note(
                Verdict.TO_DO,
                tag.place,
                f"a node has no fence device: {advice}. Add a device: run 'crm cluster fence-setup'",
            )
            continue
        unfencing = _unfencing(tag, {use.name for uses in methods for use in uses})
        for use in (use for uses in methods for use in uses if use.agent == "fence_scsi"):
            _complete_reservation(use, number, builder)
        for use in (use for uses in methods for use in uses):
            _update_parameters(use, builder)
            _extend_timeouts(use, options.stonith_timeout_ms // 1000, builder)
            _note_different_nodename(use, tag.needed("name"), builder)
        levels[node] = [[_device(use, node, use.name in unfencing, devices) for use in uses] for uses in methods]
    note_unused(known.values(), builder)
    _write([device for alike in devices.values() for device in alike], levels, sbd, builder)
    if levels and len(levels) == len(tags) and not is_on:
        builder.lines.append("property stonith-enabled=true")
        return True
    return is_on


def sbd_devices(copy: WorkingCopy) -> list[str]:
    """Return the IDs of the cluster's existing SBD fence devices."""
    return [device.id for device in fencing_devices(copy.document) if device.type in _BY_DISK]


def _note_daemon_options(tag: Tag, builder: ProposalBuilder) -> None:
    if tag.number("post_fail_delay"):
        # Not converted to a delay on all devices, which would replace the fencing delay that decides a two-node fence
        # race.
        builder.note(
            Verdict.DIFFERS,
            tag.place,
            "post_fail_delay is ignored and a lost node is fenced immediately. To wait for a crash "
            "dump, use fence_kdump as the first level",
        )
    if tag.flag("clean_start"):
        builder.note(
            Verdict.DIFFERS,
            tag.place,
            "clean_start is ignored: a node that is missing at cluster startup is fenced, because it "
            "may still run resources",
        )


def _method(method: Tag, known: dict[str, Tag], builder: ProposalBuilder) -> list[_DeviceEntry]:
    """Return the `<device>` entries of a cman fence method. The result is empty for manual fencing.

    Separate off and on entries for a device are combined into one reboot. This is equivalent, because a fencing level
    switches all its devices off before switching any on.
    """
    method.mark_handled("name")
    uses = [_use(tag, known) for tag in method.below("device")]
    if any(use.agent in _BY_HAND for use in uses):
        builder.note(
            Verdict.DIFFERS,
            method.place,
            "manual fencing needs no device. Verify that the node is powered off, or data can be "
            "corrupted, and then run 'stonith_admin --confirm=NODE'",
        )
        return []
    switching = {(use.name, use.plug): use for use in uses if use.action != "on"}
    for use in uses:
        if use.action == "on" and (use.name, use.plug) in switching:
            switching[use.name, use.plug].action = "reboot"
        elif use.action == "on":
            builder.note(
                Verdict.NO_COUNTERPART, use.tag.place, "a fence device entry whose only action is 'on' is not imported"
            )
    return list(switching.values())


def _use(tag: Tag, known: dict[str, Tag]) -> _DeviceEntry:
    device = known.get(tag.needed("name").lower())
    if device is None:
        raise tag.error(f"there is no <fencedevice> with the name '{tag.needed('name')}'")
    device.is_named = True
    agent = PurePath(device.needed("agent")).name
    if agent == "fence_pcmk":
        raise device.error(
            "this cluster uses fence_pcmk, so its configuration is in Pacemaker's CIB: load that with 'crm "
            "configure load xml update FILE'"
        )
    if not agent.startswith("fence_") or not is_name(agent):
        raise device.error(f'agent="{agent}": expected a fence agent, whose name begins with fence_')
    given: dict[str, Tag] = {}
    for source in (device, tag):
        for name in (each for each in source.values if is_name(each) and not _RESERVED.fullmatch(each)):
            if name != "name" and given.setdefault(name, source).text(name) != source.text(name):
                raise tag.error(f"{name} has a different value on line {device.place.line}: remove one of the two")
    values = {name: source.text(name) for name, source in given.items()}
    word = "action" if "action" in given else "option"
    action = _ACTIONS[given.get(word, tag).choice(word, tuple(_ACTIONS), "reboot")]
    plug_name = next((name for name in (*_PLUG_NAMES, _OWN_PLUG_NAMES.get(agent)) if name and name in values), "")
    # The cluster passes the node name to each agent itself.
    taken = ("agent", "action", "option", "delay", "nodename", plug_name, *_PLUG_NAMES)
    off = [name for name in _ON_WHEN_GIVEN if name in given and not given[name].flag(name)]
    parameters = {name: value for name, value in values.items() if name not in (*taken, *off)}
    if agent == "fence_kdump":  # the cluster must not give up before the agent does, nor wait twice
        wait_s = given.get("timeout", tag).number("timeout") or _KDUMP_WAIT_S
        parameters |= {"pcmk_off_timeout": f"{wait_s + 15}s", "pcmk_off_retries": "1"}
    delay_s = given.get("delay", tag).seconds("delay")
    login_s, *switch_s = (given.get(name, tag).seconds(name) or usual for name, usual in _WAITS_S.items())
    plug, longest_s = values.get(plug_name, ""), login_s + 2 * sum(switch_s)
    return _DeviceEntry(tag, device.needed("name"), agent, parameters, plug, action, delay_s, longest_s)


def _unfencing(node: Tag, fencing: set[str]) -> set[str]:
    """Return the names of the node's fence devices that are also used for unfencing."""
    named = {name.lower(): name for name in fencing}
    mirrors = [tag for tag in node.below("unfence", "device") if tag.values.get("name", "").lower() in named]
    for tag in mirrors:
        tag.mark_handled()
    return {named[tag.values["name"].lower()] for tag in mirrors}


def _update_parameters(use: _DeviceEntry, builder: ProposalBuilder) -> None:
    """Rename obsolete parameters, which current agents would ignore, and warn about certificate checks."""
    parameters = use.parameters
    if former := [name for name in _RENAMED if name in parameters]:
        known = _parameter_names(use.agent)
        for name in former:
            if name not in known and _RENAMED[name] in known:
                parameters.setdefault(_RENAMED[name], parameters.pop(name))
                builder.note(
                    Verdict.SAME, use.tag.place, f"the {use.agent} parameter {name} is now called {_RENAMED[name]}"
                )
    if ("ssl" in parameters or use.agent in _ALWAYS_TLS) and not parameters.keys() & {"ssl_secure", "ssl_insecure"}:
        text = f"{use.agent} now verifies the device's certificate: make every node trust it, or set ssl_insecure=1"
        builder.note(Verdict.TO_DO, use.tag.place, text)


def _extend_timeouts(use: _DeviceEntry, timeout_s: int, builder: ProposalBuilder) -> None:
    if use.longest_s > timeout_s:
        for action in ("reboot", "off", "on"):
            use.parameters.setdefault(f"pcmk_{action}_timeout", f"{use.longest_s}s")
        builder.note(
            Verdict.DIFFERS,
            use.tag.place,
            f"{use.name} gets a timeout of {use.longest_s} s to cover the delays in its parameters; "
            "cman's fence daemon had no timeout",
        )


def _parameter_names(agent: str) -> set[str]:
    metadata = read_metadata("stonith", "", agent)
    return {parameter.name for parameter in metadata.parameters} if metadata else set()


def _note_different_nodename(use: _DeviceEntry, node: str, builder: ProposalBuilder) -> None:
    if (name := use.tag.values.get("nodename", node)).lower().partition(".")[0] != node.lower().partition(".")[0]:
        builder.note(
            Verdict.TO_DO,
            use.tag.place,
            f"test {use.agent}: after the import, this fence agent receives the cluster node name as its "
            f"target instead of {name}",
        )


def _complete_reservation(use: _DeviceEntry, node_number: int, builder: ProposalBuilder) -> None:
    """Complete the parameters of a fence_scsi device.

    Set the reservation key, which used to come from cman, and ask the user to supply the disk list, which used to come
    from clvmd.
    """
    use.parameters.setdefault("key", f"{node_number:x}")
    if "devices" not in use.parameters:
        text = (
            "list the shared disks in the 'devices' parameter of fence_scsi, which previously used the "
            "disks of all clustered volume groups"
        )
        builder.note(Verdict.TO_DO, use.tag.place, text)


def _device(use: _DeviceEntry, node: str, unfences: bool, devices: dict[object, list[_Device]]) -> _Device:
    """Return the stonith resource for a device entry, reusing a compatible one if possible."""
    unfences = unfences or use.agent in _RESERVE_DISKS
    parameters, plug = dict(use.parameters), use.plug
    if re.search(r"[\s;]", plug):  # These characters are separators in pcmk_host_map.
        parameters |= {"port": plug, "pcmk_host_argument": "none"}
        plug = ""
    # A reboot would immediately restore the fenced node's access to the disks.
    parameters["pcmk_reboot_action"] = "off" if use.action == "off" or unfences else ""
    parameters["pcmk_delay_base"] = f"{use.delay_s}s" if use.delay_s else ""
    alike = devices.setdefault((use.name, unfences, bool(plug), *sorted(parameters.items())), [])
    for device in alike:
        if device.plugs.setdefault(node, plug) == plug:
            return device
    alike.append(_Device(use.name, use.agent, parameters, unfences, {node: plug}))
    return alike[-1]


def _write(
    devices: list[_Device], levels: dict[str, list[list[_Device]]], last: list[str], builder: ProposalBuilder
) -> None:
    names = Counter(device.name for device in devices)
    for device in devices:
        whose = list(device.plugs) if len(device.plugs) == 1 and names[device.name] > 1 else []
        device.id = builder.new_id(*([] if device.name.lower().startswith("fence") else ["fence"]), device.name, *whose)
        if any(device.plugs.values()):
            hosts = {"pcmk_host_map": ";".join(f"{node}:{plug}" for node, plug in device.plugs.items())}
        else:
            hosts = {"pcmk_host_list": " ".join(device.plugs)}
        builder.lines.append(
            f"primitive {device.id} stonith:{device.agent}{pairs('params', device.parameters | hosts)}"
            f"{pairs('meta', {'provides': 'unfencing' * device.unfences})} op monitor interval=5min timeout=60s"
        )
    if any(sum(map(len, its)) + len(last) > 1 for its in levels.values()):
        words = [
            f"{node}: {' '.join([*(','.join(device.id for device in level) for level in its), *last])}"
            for node, its in levels.items()
        ]
        builder.lines.append(f"fencing_topology {' '.join(words)}")
        if last:
            builder.note(
                Verdict.SAME,
                None,
                f"{' and '.join(last)} is used as the last fencing level, if all of a node's fence methods fail",
            )
        builder.note(
            Verdict.SAME, None, "a node's fence methods are tried in order, and all devices in a method must succeed"
        )
    if devices:
        builder.note(
            Verdict.TO_DO,
            None,
            "test the fence devices, because their agents are newer than cman's: run 'crm cluster fence-test'",
        )
