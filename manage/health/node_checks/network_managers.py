"""Checks whether systemd-networkd or NetworkManager would remove a virtual IP from its interface.

Source: systemd.network(5), "KeepConfiguration=", and NetworkManager.conf(5), "ignore-carrier" and "Device List Format".
"""

from __future__ import annotations

import configparser
import glob
import os
import re
from collections.abc import Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from functools import partial
from pathlib import Path

from cib.values.scalars import is_true
from ipc.system.programs import ProgramError, run_program
from manage.common.suggested_fix import Remedy, advise
from manage.health.findings.health_finding import RISK, UNSEEN, Finding
from manage.state.status.stopped_resources import listed
from ocf.lib.netlink import KernelInterface
from ocf.lib.system_config_files import read_all

_NETWORKD_LINKS = "/run/systemd/netif/links"
_NETWORKD_ROOTS = ("/lib", "/usr/lib", "/usr/local/lib", "/run", "/etc")
"""A drop-in file replaces those of the same name under earlier roots."""
_NETWORK_MANAGER_ACTIVE = "/run/systemd/units/invocation:NetworkManager.service"
_IGNORING_CARRIER = ("bond", "bridge", "team")
_QUERY_S = 10


def about_network_managers(interface: KernelInterface, resources: Sequence[str]) -> Iterator[Finding]:
    """Report each program that would remove the virtual IPs of `resources` from an interface of this node."""

    def finding(program: str, when: str, way: Remedy) -> Finding:
        summary = f"{program} on {{}} would remove the virtual IP of {listed(list(resources))} from {interface.name}"
        cause, facts = f"the service restarts {when}", {"id": interface.name, "program": program}
        code = "surroundings.address-removal"
        return Finding.of(RISK, code, summary, cause, remedy=way, resources=tuple(resources), facts=facts)

    if file := _file_to_amend(interface.index):
        way = advise(
            f"Add the lines '[Network]' and 'KeepConfiguration=static' to {file}, then reload the configuration",
            "networkctl reload",
        )
        yield finding("systemd-networkd", "whenever the interface is reconfigured, for example by netplan", way)
    try:
        if os.path.lexists(_NETWORK_MANAGER_ACTIVE) and _reacts_to_carrier(interface.name):
            lines = (
                f"'[device-{interface.name}]', 'match-device=interface-name:{interface.name}' and 'ignore-carrier=yes'"
            )
            instruction = (
                f"Add the lines {lines} to /etc/NetworkManager/conf.d/virtual-ip.conf, then reload the configuration"
            )
            way = advise(instruction, "systemctl reload", "NetworkManager")
            yield finding("NetworkManager", "if the link is down for a few seconds", way)
    except (OSError, ProgramError, configparser.Error) as error:
        summary = f"NetworkManager's settings for {interface.name} on {{}} were not checked"
        yield Finding.of(UNSEEN, "surroundings.not-run", summary, str(error))


def _file_to_amend(index: int) -> str:
    """Return the drop-in file that needs KeepConfiguration, or "" if networkd keeps the interface's addresses."""
    state = _assignments("".join(read_all(f"{_NETWORKD_LINKS}/{index}").values()))
    network = state.get(("", "NETWORK_FILE"))
    if not network or state.get(("", "ADMIN_STATE")) == "unmanaged":
        return ""
    directory = f"systemd/network/{Path(network).name}.d"
    found = (each for root in _NETWORKD_ROOTS for each in read_all(f"{root}/{glob.escape(directory)}/*.conf").items())
    drop_ins = dict(sorted({Path(path).name: text for path, text in found}.items()))
    values = _assignments("\n".join((*read_all(glob.escape(network)).values(), *drop_ins.values())))
    # netplan writes the former name of the setting for `critical: true`.
    former = values.get(("DHCPv4", "CriticalConnection")) or values.get(("DHCP", "CriticalConnection"))
    keep = values.get(("Network", "KeepConfiguration")) or former
    if keep == "static" or is_true(keep):
        return ""
    overriding = (name for name, text in drop_ins.items() if ("Network", "KeepConfiguration") in _assignments(text))
    return f"/etc/{directory}/{max(('virtual-ip.conf', *overriding))}"


def _assignments(text: str) -> dict[tuple[str, str], str]:
    """Return the last value of each (section, key) in a systemd file. configparser would join indented lines."""
    section, values = "", {}
    for line in map(str.strip, text.splitlines()):
        key, equals, value = line.partition("=")
        if line.startswith("["):
            section = line.strip("[]")
        elif equals:
            values[section, key.strip()] = value.strip()
    return values


def _reacts_to_carrier(name: str) -> bool:
    fields = "GENERAL.STATE,GENERAL.TYPE,GENERAL.HWADDR,GENERAL.DRIVER"
    query = partial(run_program, timeout_s=_QUERY_S, env=os.environ | {"LC_ALL": "C"})
    shown = query(["nmcli", "--escape", "no", "--get-values", fields, "device", "show", name]).output
    state, *values = shown.split("\n")
    if "unmanaged" in state or "externally" in state:
        return False
    device = {"interface-name": name, **dict(zip(("type", "mac", "driver"), values, strict=False))}
    return not ignores_carrier(query(["NetworkManager", "--print-config"]).output, device)


def ignores_carrier(configuration: str, device: Mapping[str, str]) -> bool:
    """Return whether NetworkManager keeps a device's addresses without a carrier.

    `configuration` is the output of `NetworkManager --print-config`. `device` is keyed by device list prefixes.
    """
    parser = configparser.ConfigParser(interpolation=None, strict=False, delimiters=("=",))
    parser.read_string(configuration)
    for name in sorted(parser.sections(), key=lambda each: each == "device"):  # the plain section applies last
        section = parser[name]
        if name.startswith("device") and _match(section.get("match-device", "*"), device):
            if "ignore-carrier" in section:
                return is_true(section["ignore-carrier"])
            if is_true(section.get("stop-match")):
                break
    is_listed = _match(parser.get("main", "ignore-carrier", fallback=""), device)
    return device.get("type") in _IGNORING_CARRIER if is_listed is None else is_listed


def _match(device_list: str, device: Mapping[str, str]) -> bool | None:
    """Return whether a device list includes or excludes a device, or None if it does neither."""
    specs = [each.strip() for each in re.split("[,;]", device_list) if each.strip()]
    excluded = [each.removeprefix("except:") for each in specs if each.startswith("except:")]
    if any(_matches(each, device) for each in excluded):
        return False
    return 0 < len(excluded) == len(specs) or any(_matches(each, device) for each in specs) or None


def _matches(spec: str, device: Mapping[str, str]) -> bool:
    kind, _, value = spec.partition(":")
    if kind == "interface-name":
        return fnmatchcase(device[kind], value.lstrip("=~"))
    if kind in device:
        return value.partition("/")[0].lower() == device[kind].lower()
    return spec in ("*", device["interface-name"]) or spec.lower() == device.get("mac", "").lower()
