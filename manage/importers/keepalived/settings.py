"""Interpret one node's parsed keepalived.conf as VRRP instances, sync groups and checks."""

from __future__ import annotations

import math
import re
import shlex
from collections.abc import Iterator

from msgspec import Struct, field

from manage.importers.keepalived import network, unsupported_keywords
from manage.importers.keepalived.parser import Statement
from manage.importers.keepalived.script_checks import Command, only_checks_keepalived
from manage.importers.proposal import NotImported, Place, PreviewNote, Verdict

OWNER = 255
"""The priority of the VRRP address owner. Weights do not change it."""
_CHECKS = {"vrrp_script": "script", "vrrp_track_process": "process", "track_file": "file", "vrrp_track_file": "file"}
_FOR_IPVS = ("virtual_server", "virtual_server_group", "SSL")
_STATIC = {"static_ipaddress": "address", "static_routes": "route", "static_rules": "rule"}
_TOP = ("global_defs", "vrrp_instance", "vrrp_sync_group", *_CHECKS, *_FOR_IPVS, *_STATIC)
_NOTIFY = ("notify_master", "notify_backup", "notify_fault", "notify_stop", "notify")
_TRACK = ("track_script", "track_interface", "track_process", "track_file")
_GROUP_KEYWORDS = ("group", *_TRACK, *_NOTIFY, "smtp_alert", "sync_group_tracking_weight", "global_tracking")
_ADDRESSES = ("virtual_ipaddress", "virtual_ipaddress_excluded")
_INSTANCE_KEYWORDS = (
    "state", "interface", "virtual_router_id", "priority", "nopreempt", "preempt_delay", "use_vmac", "use_vmac_addr",
    "dont_track_primary", "garp_master_repeat", "garp_master_refresh", "virtual_routes", "virtual_rules", "smtp_alert",
    *_ADDRESSES, *_TRACK, *_NOTIFY,
)  # fmt: skip
_GLOBAL_KEYWORDS = (
    "script_user",
    "default_interface",
    "vmac_prefix",
    "vrrp_garp_master_repeat",
    "vrrp_garp_master_refresh",
    "smtp_alert_vrrp",
)
_CHECK_KEYWORDS = {
    "script": ("script", "interval", "timeout", "weight", "rise", "fall", "user", "init_fail"),
    "process": ("process", "param_match", "weight", "quorum", "quorum_max", "fork_delay", "terminate_delay", "delay",
                "full_command"),
    "file": ("file", "weight", "init_file"),
}  # fmt: skip
_FIRST_COUNTS = (*_NOTIFY, "group", "file", "process")
"""Keywords for which keepalived uses the first occurrence in a block. For all others it uses the last."""
_FIRST_PREFERENCE = 16384
"""The preference that keepalived assigns to the first unnumbered rule of an address family. It then counts down."""
_LISTEN_S = 4
"""How long VRRP listens for a MASTER after a link returns. A reconnected node needs this time to rejoin the cluster."""
_HINTS_MAX = 500
"""The number of notes after which unknown keywords get no spelling suggestion, which is slow to find."""
_SHELL = re.compile(r"[|&;<>`]|\$[({A-Za-z_]")
_BASH = re.compile(r"/dev/(tcp|udp)/|&>|>&\s*[^\s\d-]|\|&|\[\[\s|<<<|[<>]\(|\s==\s|(?<!\$)\(\(|\$'|\bsource\s")
"""Bash syntax that Red Hat's sh accepts. In Debian's sh it fails or, with &>, makes every check succeed."""


class Check(Struct, frozen=True):
    """A tracked script, process, file or interface, with its parameters for the `track` agent."""

    place: Place
    kind: str
    name: str
    parameters: dict[str, str]
    interval_s: float = 1
    command: Command | None = None


class Tracked(Struct, frozen=True):
    """A health check that a VRRP instance tracks, with its weight.

    A weight of 0 means that the check must pass. A weight of None occurs for a tracked file, and stands for
    keepalived's default.
    """

    place: Place
    check: Check
    weight: int | None = 0
    reverse: bool = False


class Instance(Struct):
    """The settings of one vrrp_instance block."""

    place: Place
    name: str
    interface: str = ""
    router_id: int = 0
    priority: int = 100
    is_master: bool = False
    is_strict: bool = False
    preempts: bool = True
    preempt_delay_s: float = 0
    vmac: tuple[str, str] | None = None
    """The name and MAC address of the VMAC interface."""
    announcements: dict[str, str] = field(default_factory=dict)
    """The IPaddr2 parameters for gratuitous ARP."""
    addresses: list[network.Address] = field(default_factory=list)
    routes: list[str] = field(default_factory=list)
    rules: list[str] = field(default_factory=list)
    tracked: list[Tracked] = field(default_factory=list)
    notify: dict[str, Command] = field(default_factory=dict)
    peers: int = 0
    """The number of other machines in unicast_peer."""
    places: dict[str, Place] = field(default_factory=dict)
    """The file position of each statement, by keyword."""

    @property
    def ip_version(self) -> int:
        """The IP version of the VRRP advertisements, which the first address determines."""
        return 6 if self.addresses and self.addresses[0].is_ipv6 else 4


class SyncGroup(Struct):
    """The settings of one vrrp_sync_group block. Its tracked checks are copied into its instances."""

    name: str
    members: list[str]
    notify: dict[str, Command]


class Settings:
    """The interpreted keepalived configuration of one node. The constructor raises NotImported for invalid input."""

    def __init__(self, statements: list[Statement], remarks: list[PreviewNote]) -> None:
        self.instances: dict[str, Instance] = {}
        self.groups: list[SyncGroup] = []
        self.for_ipvs = [each for each in statements if each.keyword in _FOR_IPVS]
        self.track_files = [each for each in statements if _CHECKS.get(each.keyword) == "file"]
        self.globals = [each for top in statements if top.keyword == "global_defs" for each in top.inner]
        self.remarks = remarks
        self._preferences = _preferences(statements)
        self._checks: dict[tuple[str, str], Tracked | None] = {}
        self._untracked: dict[tuple[str, str], Place] = {}
        self._numbers: dict[tuple[str, str], int] = {}
        """The index of each check in definition order."""
        self._checks_above: dict[int, int] = {}
        """The number of checks defined before each instance or group, keyed by `id(statement)`."""
        for statement in (*statements, *self.globals):
            if statement.keyword == "net_namespace":
                raise NotImported(
                    (
                        statement.place,
                        "net_namespace is not supported: imported virtual IPs use the node's own network namespace",
                    )
                )
        self._global = self._effective_statements(
            [each for each in self.globals if not unsupported_keywords.FOR_THE_CHECKER.fullmatch(each.keyword)],
            _GLOBAL_KEYWORDS,
        )
        self._global |= {each.keyword: each for each in self.globals}
        self._effective_statements(statements, _TOP, is_top=True)
        for statement in statements:
            if statement.keyword in _CHECKS:
                self._define_check(statement)
            elif statement.keyword in _STATIC:
                self._note_static_entries(statement)
            elif statement.keyword in ("vrrp_instance", "vrrp_sync_group"):
                self._checks_above[id(statement)] = len(self._checks)
        for statement in statements:
            if statement.keyword == "vrrp_instance":
                self._define_instance(statement)
        for statement in statements:
            if statement.keyword == "vrrp_sync_group":
                self._define_group(statement)
        for (kind, name), place in self._untracked.items():
            if kind != "file":  # Virtual servers may still use a file.
                self._note(Verdict.SAME, place, f"the {kind} {name} is not imported, because no instance tracks it")

    @property
    def router_id(self) -> str:
        """The router_id from global_defs, or an empty string."""
        return "".join(self._global["router_id"].words[1:2]) if "router_id" in self._global else ""

    def _note(self, verdict: Verdict, place: Place, text: str) -> None:
        self.remarks.append(PreviewNote(verdict, place, text))

    def _effective_statements(
        self, block: list[Statement], known: tuple[str, ...], *, is_top: bool = False, once: tuple[str, ...] = ()
    ) -> dict[str, Statement]:
        """Return the statement that keepalived would use for each of the `known` keywords in a block.

        Unknown and overridden statements are noted in the import preview. If a keyword is repeated, the last statement
        usually wins. For some keywords, including those in `once`, the first wins.
        """
        found: dict[str, Statement] = {}
        for each in block:
            if not is_top and each.keyword in ("vrrp_instance", "vrrp_script", "virtual_server"):
                raise NotImported((each.place, f"{each.keyword} is inside another block: a }} is missing above"))
            if is_top and each.keyword in _INSTANCE_KEYWORDS and each.keyword not in known:
                raise NotImported(
                    (each.place, f"{each.keyword} is outside any vrrp_instance: check for an extra }} above")
                )
            if not is_top and (second := next((word for word in each.written[2:] if word in known), "")):
                raise each.error(f"'{second}' on a separate line")
            if each.keyword not in known:
                self.remarks += unsupported_keywords.notes_for(each, known if len(self.remarks) < _HINTS_MAX else ())
            elif (before := found.get(each.keyword)) and (
                each.keyword in (*_FIRST_COUNTS, *once) or before.words == ["state", "MASTER"]
            ):
                self._note(Verdict.SAME, each.place, f"{each.keyword} appears twice in its block: the first is used")
            else:
                found[each.keyword] = each
            if each.keyword == "preempt":
                found.pop("nopreempt", None)
        return found

    def _note_static_entries(self, block: Statement) -> None:
        kind = _STATIC[block.keyword]
        for each in block.inner:
            text = f"a static {kind} is removed when keepalived stops: add it to the node's own network configuration"
            self._note(Verdict.TO_DO, each.place, text)

    # --- tracked checks

    def _command(self, statement: Statement, account: list[str]) -> Command:
        text = statement.value("a program")
        try:
            words = shlex.split(text)
        except ValueError:
            raise statement.error("a closing quote") from None
        if _SHELL.search(re.sub(r"""'[^']*'|"[^"]*\"""", "", text)):
            note = (
                "this command runs in a shell, as in keepalived 1; keepalived 2 passed | < > $ to the "
                "program as literal arguments"
            )
            self._note(Verdict.DIFFERS, statement.place, note)
            more = ' "$@"' if statement.keyword == "notify" else ""
            words = ["/bin/bash" if _BASH.search(text) else "/bin/sh", "-c", text + more, *["sh"] * bool(more)]
        if not words:
            raise statement.error("a program")
        usual = self._global["script_user"].words[1:3] if "script_user" in self._global else []
        return Command(
            statement.place, tuple(words), tuple(account[:2] or usual), "enable_script_security" in self._global
        )

    def _define_check(self, block: Statement) -> None:
        kind, name = _CHECKS[block.keyword], block.value("a name before the {")
        if (kind, name) in self._checks:
            self._note(Verdict.SAME, block.place, f"the {kind} {name} is defined twice: the first definition is used")
            return
        entries = self._effective_statements(
            block.inner, _CHECK_KEYWORDS[kind], once=() if kind == "script" else ("weight",)
        )
        if kind not in entries:
            raise block.error(f"a line '{kind} …' in its block")
        interval_s = (entries["interval"].seconds() or 1) if "interval" in entries else 1
        command = None
        if kind == "script":
            command = self._command(entries["script"], entries["user"].words[1:] if "user" in entries else [])
            parameters = self._script_parameters(command, entries, interval_s)
        elif kind == "process":
            parameters = _process_parameters(entries)
        else:
            parameters = self._file_parameters(entries)
        usual = Tracked(
            block.place, Check(block.place, kind, name, parameters, interval_s, command), None if kind == "file" else 0
        )
        found: Tracked | None = _weighted(entries["weight"], 0, usual) if "weight" in entries else usual
        if kind != "file" and only_checks_keepalived(entries[kind].place, parameters[kind]):
            self._note(
                Verdict.NO_COUNTERPART, block.place, f"{name} checks for keepalived itself, which will no longer run"
            )
            found = None
        self._checks[kind, name], self._untracked[kind, name] = found, block.place
        self._numbers[kind, name] = len(self._numbers)

    def _script_parameters(self, command: Command, entries: dict[str, Statement], interval_s: float) -> dict[str, str]:
        script = entries["script"]
        if len(script.written) > 2:
            self._note(Verdict.SAME, script.place, "arguments after an unquoted script path are ignored")
        timeout_s = (entries["timeout"].seconds() if "timeout" in entries else 0) or interval_s
        parameters = {"script": shlex.join(command.words), "timeout": str(math.ceil(timeout_s))}
        parameters |= dict(zip(("user", "group"), command.account, strict=False))
        parameters |= {word: str(entries[word].number(1, 10**6)) for word in ("rise", "fall") if word in entries}
        parameters |= {"script_security": "true"} if command.is_protected else {}
        return parameters | ({"init_fail": "true"} if "init_fail" in entries else {})

    def _file_parameters(self, entries: dict[str, Statement]) -> dict[str, str]:
        parameters = {"file": entries["file"].value("a path")}
        if (first := entries.get("init_file")) is not None:
            self._note(
                Verdict.DIFFERS,
                first.place,
                "after the import, init_file does not create the tracked file. The init_file value is "
                "used for as long as that file is missing",
            )
            if first.words[1:2] not in ([], ["overwrite"]):
                parameters["missing"] = str(first.number(-(2**31), 2**31))
        return parameters

    def _tracked(self, block: Statement) -> Iterator[Tracked]:
        seen: dict[tuple[str, str], Statement] = {}
        for listing in (each for each in block.inner if each.keyword in _TRACK):
            kind = listing.keyword.removeprefix("track_")
            for line in listing.inner:
                name = line.words[0]
                if seen.setdefault((kind, name), line) is not line:
                    self._note(Verdict.SAME, line.place, f"the {kind} {name} is tracked twice: the first entry is used")
                    continue
                self._untracked.pop((kind, name), None)
                if kind == "interface":
                    usual: Tracked | None = link_of(line.place, network.interface(line, name))
                elif self._numbers.get((kind, name), -1) >= self._checks_above[id(block)]:
                    text = (
                        f"keepalived ignored {name} because it is defined later in the file: to use it, move "
                        "its definition above this block"
                    )
                    self._note(Verdict.TO_DO, line.place, text)
                    continue
                elif (kind, name) in self._checks:
                    usual = self._checks[kind, name]
                else:
                    self._note(Verdict.NO_COUNTERPART, line.place, f"the {kind} {name} is not defined")
                    continue
                if usual is not None:
                    yield (
                        _weighted(line, 1, usual)
                        if line.written[1:]
                        else Tracked(line.place, usual.check, usual.weight, usual.reverse)
                    )

    def _without_weights(self, instance: Instance, why: str, *, is_owner: bool) -> None:
        """Remove the health check weights that keepalived ignores if a VRRP instance is an address owner or in a sync
        group.

        As in keepalived, an affected check either becomes mandatory or is dropped.
        """
        kept: list[Tracked] = []
        for each in instance.tracked:
            kind = each.check.kind
            # keepalived logs that it ignores the weight of an interface in a sync group, but still applies it.
            if each.weight == 0 or (kind in ("process", "interface") and not is_owner):
                kept.append(each)
            elif kind == "file" and each.weight in (None, 1):
                self._note(
                    Verdict.SAME,
                    each.place,
                    f"the weight of {each.check.name} is ignored {why}, so a failure puts the instance into "
                    "the FAULT state",
                )
                kept.append(Tracked(each.place, each.check, 0, each.reverse))
            else:
                text = f"{each.check.name} has no effect: keepalived ignores weighted checks {why}"
                self._note(Verdict.SAME, each.place, text)
        instance.tracked = kept

    def _notify(self, entries: dict[str, Statement]) -> dict[str, Command]:
        wish = entries.get("smtp_alert") or self._global.get("smtp_alert_vrrp") or self._global.get("smtp_alert")
        if wish is not None and wish.flag():
            listed = self._global.get("notification_email")
            addresses = [word for each in (listed.inner if listed else []) for word in each.words] or ["ADDRESS"]
            quoted = " ".join(f"to {shlex.quote(each)}" for each in addresses)
            line = f"crm configure alert mail /usr/share/pacekeeper/alerts/to-mail meta services=only {quoted}"
            text = f"no email is sent until you configure an alert with this command\n{line}"
            self._note(Verdict.TO_DO, wish.place, text)
        return {word: self._command(entries[word], entries[word].words[2:]) for word in _NOTIFY if word in entries}

    # --- instances

    def _define_instance(self, block: Statement) -> None:
        name = block.value("a name before the {")
        if name in self.instances:
            raise NotImported((block.place, f"vrrp_instance {name} is already defined in {self.instances[name].place}"))
        entries = self._effective_statements(block.inner, _INSTANCE_KEYWORDS)
        if "virtual_router_id" not in entries:
            raise block.error("a line 'virtual_router_id NUMBER' in its block")
        instance = Instance(block.place, name, router_id=entries["virtual_router_id"].number(1, 255))
        instance.places = {word: each.place for word, each in entries.items()}
        if "interface" in entries:
            instance.interface = network.interface(entries["interface"], entries["interface"].value())
        instance.is_strict = (
            strict := self._setting(block, "strict_mode", "vrrp_strict")
        ) is not None and strict.flag()
        instance.peers = _peers(block)
        self._read_network(instance, block.inner, entries)
        self._read_election(instance, block, entries)
        for each in self._tracked(block):
            if (each.check.kind, each.check.name) != ("interface", instance.interface):
                instance.tracked.append(each)
            elif each.weight or "dont_track_primary" in entries:
                self._note(
                    Verdict.SAME,
                    each.place,
                    "this track_interface entry is ignored, as in keepalived, because it names the VRRP "
                    "instance's own interface",
                )
        if instance.priority == OWNER:
            self._without_weights(instance, f"with priority {OWNER}", is_owner=True)
        links = [
            each.options["dev"]
            for each in instance.addresses
            if "dev" in each.options and "no_track" not in each.options
        ]
        routes = (line.words for each in block.inner if each.keyword == "virtual_routes" for line in each.inner)
        links += [words[words.index("dev") + 1] for words in routes if "dev" in words[:-1] and "no_track" not in words]
        links = [name for name in links if name != instance.interface]
        instance.tracked += [link_of(instance.places.get("interface", block.place), name) for name in links]
        if "dont_track_primary" in entries:
            text = "with dont_track_primary, the virtual IPs also stay on a node whose interface loses its own address"
            self._note(Verdict.DIFFERS, entries["dont_track_primary"].place, text)
        elif instance.interface:
            instance.tracked.append(_own_interface(instance, block))
        instance.notify = self._notify(entries)
        self.instances[name] = instance

    def _setting(self, block: Statement, keyword: str, global_keyword: str) -> Statement | None:
        """Return an instance's last statement with a keyword, or else the default from global_defs."""
        own = (each for each in reversed(block.inner) if each.keyword == keyword)
        return next(own, self._global.get(global_keyword))

    def _uses_ah(self, instance: Instance, block: Statement) -> bool:
        """Return whether AH authentication is in effect. It requires a password, IPv4 and VRRP version 2."""
        lines = (line for each in block.inner if each.keyword == "authentication" for line in each.block or ())
        values = {line.keyword: line.words[1:2] for line in lines}
        version = self._setting(block, "version", "vrrp_version")
        is_supported = instance.ip_version == 4 and (version is None or version.words[1:2] != ["3"])
        return is_supported and values.get("auth_type") == ["AH"] and "auth_pass" in values

    def _read_election(self, instance: Instance, block: Statement, entries: dict[str, Statement]) -> None:
        if "state" in entries:
            if entries["state"].words[2:]:
                raise entries["state"].error("MASTER or BACKUP")
            if entries["state"].value("MASTER or BACKUP") not in ("MASTER", "BACKUP"):
                self._note(
                    Verdict.SAME, entries["state"].place, "any state other than upper-case MASTER is treated as BACKUP"
                )
            instance.is_master = entries["state"].value() == "MASTER"
        instance.priority = (
            entries["priority"].number(1, OWNER) if "priority" in entries else OWNER if instance.is_master else 100
        )
        # In strict mode and with AH, keepalived resets the state to BACKUP before it evaluates these keywords.
        starts_as_master = instance.is_master and not instance.is_strict and not self._uses_ah(instance, block)
        for word in ("nopreempt", "preempt_delay"):
            if word in entries and (starts_as_master or instance.priority == OWNER):
                text = f"keepalived ignores {word} with state MASTER or priority {OWNER}"
                self._note(Verdict.SAME, entries[word].place, text)
            elif word in entries and word == "nopreempt":
                instance.preempts = False
            elif word in entries and instance.is_strict:
                self._note(Verdict.SAME, entries[word].place, "keepalived ignores preempt_delay in strict mode")
            elif word in entries:
                instance.preempt_delay_s = entries[word].seconds()

    def _read_network(self, instance: Instance, block: list[Statement], entries: dict[str, Statement]) -> None:
        def lines(*words: str) -> list[Statement]:
            return [line for each in block if each.keyword in words for line in each.inner]

        found: dict[str, network.Address] = {}
        advertised, excluded = ([network.address(line) for line in lines(word)] for word in _ADDRESSES)
        for address in (*advertised, *excluded):  # The first address determines the family and thus the MAC.
            if not instance.interface and "dev" not in address.options:
                usual = self._global.get("default_interface")
                address.options["dev"] = network.interface(usual, usual.value()) if usual else "eth0"
            first = found.setdefault(address.ip, address)
            here, there = (each.options.get("dev", instance.interface) for each in (address, first))
            if here != there:
                text = f"{address.ip} is on both {there} and {here}: a virtual IP can be on only one interface"
                raise NotImported((address.place, text))
            if first is not address:
                self._note(Verdict.SAME, address.place, f"{address.ip} is listed twice and is added once")
        instance.addresses = list(found.values())
        for address in (each for each in advertised if each.is_ipv6 != advertised[0].is_ipv6):
            text = (
                f"{address.ip} is imported as a virtual IP, although keepalived 2.2 ignored it because "
                "the instance's first address has a different address family"
            )
            self._note(Verdict.DIFFERS, address.place, text)
        instance.routes = [network.route(line) for line in lines("virtual_routes")]
        for line in lines("virtual_rules"):
            rule, preference = network.rule(line), self._preferences.get(id(line))
            instance.rules.append(rule if preference is None else f"{rule} preference {preference}")
        if repeat := entries.get("garp_master_repeat") or self._global.get("vrrp_garp_master_repeat"):
            instance.announcements["arp_count"] = str(repeat.number(0, 1000) or 1)
        refresh = entries.get("garp_master_refresh") or self._global.get("vrrp_garp_master_refresh")
        if refresh is not None and refresh.written[1:] and refresh.seconds():
            instance.announcements["arp_count_refresh"] = "1"
            self._note(Verdict.DIFFERS, refresh.place, "gratuitous ARP is repeated at each monitor of a virtual IP")
        if "use_vmac" in entries:
            instance.vmac = self._vmac(instance, entries["use_vmac"])
        if "use_vmac_addr" in entries:
            for address in instance.addresses:
                address.options["use_vmac"] = ""

    def _vmac(self, instance: Instance, statement: Statement) -> tuple[str, str]:
        if not instance.interface:
            raise statement.error("a line 'interface NAME' in the same block")
        prefix = self._global["vmac_prefix"].value() if "vmac_prefix" in self._global else "vrrp"
        taken = {each.vmac[0] for each in self.instances.values() if each.vmac}
        names = (f"{prefix}{number or ''}.{instance.router_id}" for number in range(len(taken) + 1))
        name, mac = next(each for each in names if each not in taken), virtual_mac(instance)
        for word in statement.words[1:]:
            if re.fullmatch(r"[0-9a-fA-F]{2}(:[0-9a-fA-F]{2}){4,5}", word):
                mac = f"{word.lower()}:{instance.router_id:02x}"[: len(mac)]
            elif ":" in word or word != statement.words[1]:
                raise statement.error("an interface name, a MAC address, or both")
            else:
                name = network.interface(statement, word)
        return name, virtual_mac(instance) if instance.is_strict else mac

    def _define_group(self, block: Statement) -> None:
        name = block.value("a name before the {")
        bare = [each for each in block.inner if each.keyword in self.instances]  # early keepalived syntax
        entries = self._effective_statements(
            [each for each in block.inner if each.keyword not in self.instances], _GROUP_KEYWORDS
        )
        for line in bare:
            text = (
                f"{name} is imported as a sync group, although keepalived 2.2 ignored members that are "
                "listed outside the 'group { }' block"
            )
            self._note(Verdict.DIFFERS, line.place, text)
        members = []
        for line in (*bare, *(entries["group"].inner if "group" in entries else ())):
            for member in line.words:
                if member not in self.instances:
                    self._note(Verdict.NO_COUNTERPART, line.place, f"the instance {member} is not defined")
                elif any(member in group.members for group in self.groups):
                    raise NotImported((line.place, f"{member} is in two sync groups: remove it from one"))
                elif member not in members:
                    members.append(member)
        tracked = list(self._tracked(block))
        of_all = {(each.check.kind, each.check.name) for each in tracked}
        for member in members:
            if "group" in entries and not entries.keys() & {"sync_group_tracking_weight", "global_tracking"}:
                self._without_weights(self.instances[member], "in a VRRP instance of a sync group", is_owner=False)
            # The group's weight replaces an instance's weight, but the instance's mandatory checks remain.
            own = self.instances[member].tracked
            kept = [each for each in own if each.weight == 0 or (each.check.kind, each.check.name) not in of_all]
            self.instances[member].tracked = kept + tracked
            if self.instances[member].priority == OWNER:
                self._without_weights(self.instances[member], f"with priority {OWNER}", is_owner=True)
        self.groups.append(SyncGroup(name, members, self._notify(entries)))


def _preferences(statements: list[Statement]) -> dict[int, int]:
    """Assign a preference number to each routing rule that has none, and return the numbers keyed by `id(statement)`.

    keepalived numbers its static rules from the same sequence, so they are counted too.
    """
    blocks = (each for top in statements for each in (top, *(top.block or ())))
    rules = (line for each in blocks if each.keyword in ("static_rules", "virtual_rules") for line in each.inner)
    by_family: dict[bool, list[Statement]] = {}
    for line in (each for each in rules if not network.has_preference(each)):
        by_family.setdefault(any(word == "inet6" or word.count(":") > 1 for word in line.words), []).append(line)
    return {id(line): _FIRST_PREFERENCE - at for own in by_family.values() for at, line in enumerate(own)}


def _peers(block: Statement) -> int:
    """Return the minimum number of other nodes that a VRRP instance's `unicast_peer` list refers to.

    The exact number is not always known, because the list often includes the node's own address.
    """
    own = {each.value() for each in block.inner if each.keyword == "unicast_src_ip"}
    named = {line.words[0] for each in block.inner if each.keyword == "unicast_peer" for line in each.block or ()}
    return len(named - own) if own else len(named) - 1


def virtual_mac(instance: Instance, address: network.Address | None = None) -> str:
    """Return the VRRP virtual MAC address for a virtual IP, as defined in RFC 5798, section 7.3.

    `address` defaults to the first virtual IP of the VRRP instance.
    """
    address = address or next(iter(instance.addresses), None)
    return f"00:00:5e:00:0{2 if address and address.is_ipv6 else 1}:{instance.router_id:02x}"


def link_of(place: Place, interface: str) -> Tracked:
    """Return a mandatory check of an interface's link state."""
    return Tracked(place, Check(place, "interface", interface, {"interface": interface}))


def _own_interface(instance: Instance, block: Statement) -> Tracked:
    """Return the check of the interface on which an instance sends its advertisements.

    keepalived needs a source address on that interface, unless the file specifies one or keepalived generates one.
    """
    link = link_of(instance.places["interface"], instance.interface)
    link.check.parameters["rise"] = str(_LISTEN_S)
    has_source = any(each.keyword in ("unicast_src_ip", "mcast_src_ip") for each in block.inner)
    if not has_source and not (instance.vmac and instance.ip_version == 6):
        link.check.parameters["ip_version"] = str(instance.ip_version)
    return link


def _weighted(statement: Statement, at: int, usual: Tracked) -> Tracked:
    """Return the tracked health check `usual` with a statement's `weight N [reverse]` clause applied.

    `at` is the index of the word at which the clause starts.
    """
    words = statement.words[at:]
    if words[0] != "weight" or words[2:] not in ([], ["reverse"], ["noreverse"], ["no_reverse"]):
        raise statement.error("one name per line, optionally followed by 'weight NUMBER' and 'reverse'")
    reverse = words[2] == "reverse" if words[2:] else usual.reverse
    return Tracked(statement.place, usual.check, statement.number(-254, 254, at + 1), reverse)


def _process_parameters(entries: dict[str, Statement]) -> dict[str, str]:
    entries["process"].value("the name of a process")
    parameters = {"process": shlex.join(entries["process"].words[1:])}
    parameters |= {word: str(entries[word].number(0, 65535)) for word in ("quorum", "quorum_max") if word in entries}
    if parameters.get("quorum_max") == "0":
        parameters["quorum"] = "0"
    if "param_match" in entries:
        parameters["param_match"] = "".join(entries["param_match"].words[1:2]) or "exact"
        if parameters["param_match"] not in ("exact", "initial", "partial"):
            raise entries["param_match"].error("initial or partial")
    for name, word in (("rise", "fork_delay"), ("fall", "terminate_delay")):
        if delay := entries.get(word) or entries.get("delay"):
            parameters[name] = str(1 + math.ceil(delay.seconds()))
    return parameters | ({"full_command": "true"} if "full_command" in entries else {})
