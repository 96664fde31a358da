"""Parses and validates classic Heartbeat's haresources file, reporting all problems together.

Each logical line defines a group: its preferred node, followed by its resources in start order. The grammar follows the
sample file and the ResourceManager script of Heartbeat 3.0.
"""

import ipaddress
import posixpath
import re
from pathlib import Path

import msgspec

from ipc.text.address_parsing import parse_address
from ipc.text.config_file_errors import Problem, Severity, checked_lines, has_errors, is_plain

FILE_BYTES_MAX = 256 * 1024
ADDRESS_SCRIPTS = ("IPaddr", "IPaddr2")
ADDRESS_FORM = "ADDRESS[/PREFIX[/DEVICE][/BROADCAST]] such as 172.16.20.100/16/eth0"
ADDRESS6_FORM = "IPv6addr::ADDRESS[/PREFIX[/DEVICE]] such as IPv6addr::2001:db8::1/64/eth0"
FILESYSTEM_FORM = "Filesystem::DEVICE::DIRECTORY[::TYPE[::OPTIONS]]"

CLASSIC_FORMS: dict[str, tuple[int, int, str]] = {
    "Delay": (0, 2, "Delay[::START-SECONDS[::STOP-SECONDS]]"),
    "IPsrcaddr": (1, 1, "IPsrcaddr::ADDRESS"),
    "LVM": (1, 1, "LVM::VOLUME-GROUP"),
    "MailTo": (1, 2, "MailTo::ADDRESS[::SUBJECT]"),
    "Raid1": (2, 2, "Raid1::CONFIGFILE::DEVICE"),
    "SendArp": (1, 1, "SendArp::ADDRESS/DEVICE"),
    "Xinetd": (1, 1, "Xinetd::SERVICE"),
    "apache": (0, 1, "apache[::CONFIGFILE]"),
    "db2": (1, 1, "db2::OWNER"),
    "drbddisk": (0, 1, "drbddisk[::RESOURCE]"),
    "portblock": (3, 3, "portblock::tcp|udp::PORTS::block|unblock"),
}
"""The minimum and maximum argument count and the usage of each script that classic Heartbeat shipped."""

ACTIONS = ("start", "stop", "status", "restart", "monitor")
_OURSELVES = "heartbeat"

_NODE = re.compile(r"[A-Za-z0-9_](?:[A-Za-z0-9._-]{0,253}[A-Za-z0-9_])?", re.ASCII)
_SCRIPT = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.+@-]{0,127}", re.ASCII)
_DEVICE = re.compile(r"[A-Za-z_][A-Za-z0-9_.@-]{0,14}(?::[A-Za-z0-9_.-]{1,14})?", re.ASCII)
_SECONDS = re.compile(r"[0-9]{1,5}", re.ASCII)
_ANNOTATION = re.compile(r"-{5,}.*$")


class ServiceAddress(msgspec.Struct, frozen=True):
    """A virtual IP address in haresources. A bare address implies the `IPaddr` script."""

    line: int
    text: str
    """The resource as written in the file."""
    script: str
    """IPaddr or IPaddr2."""
    address: str
    prefix: int | None = None
    """The prefix length, or None to use the prefix of the route to the address."""
    device: str | None = None
    label: str | None = None
    """The interface label, such as "web" in eth0:web."""
    broadcast: str | None = None


class Script(msgspec.Struct, frozen=True):
    """A resource.d or init.d script, with the arguments that precede the action."""

    line: int
    text: str
    name: str
    arguments: tuple[str, ...] = ()


Resource = ServiceAddress | Script


class ResourceLine(msgspec.Struct, frozen=True):
    """One logical line of haresources: a resource group and its preferred node."""

    line: int
    node: str
    resources: tuple[Resource, ...]


class HaresourcesResult(msgspec.Struct, frozen=True):
    """The result of parsing haresources. `lines` is empty if any problem is an error."""

    lines: tuple[ResourceLine, ...]
    problems: tuple[Problem, ...]


def read_haresources(path: Path, nodes: tuple[str, ...] = ()) -> HaresourcesResult:
    """Read and parse haresources. A missing file is treated as empty."""
    try:
        with path.open("rb") as file:
            data = file.read(FILE_BYTES_MAX + 1)
    except FileNotFoundError:
        return HaresourcesResult((), ())
    except OSError as error:
        expected = "a file with lines `NODE RESOURCE...`"
        problem = Problem("error", path, 0, f"cannot be read ({error.strerror})", expected=expected)
        return HaresourcesResult((), (problem,))
    return parse_haresources(data, path, nodes)


def parse_haresources(data: bytes, path: Path, nodes: tuple[str, ...] = ()) -> HaresourcesResult:
    """Parse the contents of haresources. If `nodes` is given, each line must start with one of those names."""
    parser = _Parser(path, nodes)
    text_lines, unreadable = checked_lines(data, path, FILE_BYTES_MAX)
    if unreadable:
        return HaresourcesResult((), (unreadable,))
    parser.parse(text_lines)
    lines = () if has_errors(parser.problems) else tuple(parser.lines)
    return HaresourcesResult(lines, tuple(parser.problems))


class BadResource(ValueError):
    """An invalid resource specification. `expected` describes the correct form."""

    def __init__(self, text: str, value: str, expected: str) -> None:
        super().__init__(f"{text}: {value!r}; expected {expected}")
        self.text = text
        self.value = value
        self.expected = expected


class _Parser(msgspec.Struct):
    path: Path
    nodes: tuple[str, ...]
    problems: list[Problem] = msgspec.field(default_factory=list)
    lines: list[ResourceLine] = msgspec.field(default_factory=list)
    first: dict[str, int] = msgspec.field(default_factory=dict)
    """The line that first uses each address, mount point or script, for detecting duplicates."""
    disks: dict[str, tuple[int, int]] = msgspec.field(default_factory=dict)
    """For each mounted device, the starting line of the first group that uses it and the line of that mount."""

    def report(self, severity: Severity, line: int, text: str, value: str = "", expected: str = "") -> None:
        self.problems.append(Problem(severity, self.path, line, text, value, expected))

    def parse(self, lines: list[str]) -> None:
        """Parse the lines of haresources, joining continuation lines. Each word keeps its original line number."""
        words: list[tuple[int, str]] = []
        continued = 0
        for number, line in enumerate(lines, start=1):
            stripped = line.strip()
            if stripped.startswith("#") and not continued:
                continue
            continues = stripped.endswith("\\")
            words += [(number, word) for word in self._words(number, stripped.removesuffix("\\"))]
            if continues:
                continued = continued or number
                continue
            self._logical_line(words)
            words, continued = [], 0
        if continued:
            expected = "another line after the backslash"
            self.report("error", continued, "the file ends in the middle of a continued line", expected=expected)

    def _words(self, number: int, line: str) -> list[str]:
        words: list[str] = []
        for word in line.split():
            if word.startswith("#"):
                break
            words.append(word)
        joined = " ".join(words)
        annotation = _ANNOTATION.search(joined)
        if annotation is not None and annotation.start() > 0:
            self.report("warning", number, "ignoring the text after the resources", annotation[0])
            words = joined[: annotation.start()].split()
        for word in words:
            if not is_plain(word):
                self.report("error", number, "invalid characters", word, "printable characters in UTF-8")
                return []
        return words

    def _logical_line(self, words: list[tuple[int, str]]) -> None:
        if not words:
            return
        line, node = words[0]
        node = next((name for name in self.nodes if name.lower() == node.lower()), node)
        if not self._check_node(line, node):
            return
        if len(words) == 1:
            self.report("error", line, "no resource follows the node", node, "NODE RESOURCE...")
            return
        resources: list[Resource] = []
        for number, word in words[1:]:
            try:
                resource = parse_resource(word, number)
            except BadResource as error:
                self.report("error", number, error.text, error.value, error.expected)
                continue
            self._check_duplicates(resource, line)
            resources.append(resource)
        self.lines.append(ResourceLine(line, node, tuple(resources)))

    def _check_node(self, line: int, node: str) -> bool:
        expected = "NODE RESOURCE..., where NODE is the output of `uname -n` on that node"
        above = self.lines[-1].resources[-1:] if self.lines else ()
        goes_on = "".join(f", or a \\ at the end of line {each.line} if this line continues it" for each in above)
        expected += goes_on
        if _NODE.fullmatch(node) is None or _is_address(node):
            self.report("error", line, "the line does not begin with a node's name", node, expected)
            return False
        if self.nodes and node not in self.nodes:
            self.report(
                "error", line, "the node is not listed in ha.cf", node, "one of " + ", ".join(self.nodes) + goes_on
            )
            return False
        return True

    def _check_duplicates(self, resource: Resource, group: int) -> None:
        """Reject an address, mount point or disk that appears in two groups, because it could be active on
        two nodes.
        """
        where = resource.line
        match resource:
            case ServiceAddress(address=address):
                self._claim(f"address {address}", where, address, "each address and mount point in only one group")
            case Script(name="IPv6addr", arguments=(spec,)):
                address = str(ipaddress.IPv6Address(spec.partition("/")[0]))
                self._claim(f"address {address}", where, address, "each address and mount point in only one group")
            case Script(name="Filesystem", arguments=(device, directory, *_)):
                self._claim(
                    f"directory {posixpath.normpath(directory)}",
                    where,
                    directory,
                    "each address and mount point in only one group",
                )
                other = self.disks.setdefault(device, (group, where))
                if other[0] != group and is_disk(device):
                    expected = "each disk in only one group, so that two nodes never mount it at the same time"
                    self.report("error", where, f"already used on line {other[1]}", device, expected)
            case Script(text=text):
                if (first := self.first.get(text)) is not None:
                    risk = "the script may run on two nodes at once" if first != where else "it will be started twice"
                    self.report("warning", where, f"the script is already used on line {first}; {risk}", text)
                self.first.setdefault(text, where)

    def _claim(self, what: str, line: int, value: str, expected: str) -> None:
        if what in self.first:
            self.report("error", line, f"already used on line {self.first[what]}", value, expected)
        self.first.setdefault(what, line)


def parse_resource(word: str, line: int) -> Resource:
    """Parse an address, or a script with `::`-separated arguments. Raise `BadResource` if it is invalid."""
    if _is_address(word.partition("/")[0]):
        return _service_address(word, "IPaddr", word, line)
    if _is_ipv6(word.partition("/")[0]):
        raise BadResource("an IPv6 address requires the IPv6addr script", word, "IPv6addr::ADDRESS/PREFIX")
    name, *arguments = word.split("::")
    if name == "IPv6addr":
        return _address6(word, line)
    if _SCRIPT.fullmatch(name) is None or not any(letter.isalpha() for letter in name):
        raise BadResource("not a resource", word, _hint(name))
    if name in ACTIONS:
        raise BadResource(
            "this is an action, not a resource", word, "only the script name (the cluster supplies the action)"
        )
    if name == _OURSELVES:
        raise BadResource("the cluster cannot manage itself as a resource", word, "the name of a service")
    if "" in arguments:
        raise BadResource(f"{name} has an empty argument", word, "NAME::ARGUMENT::ARGUMENT")
    if name in ADDRESS_SCRIPTS:
        if len(arguments) != 1:
            raise BadResource(f"{name} takes one argument", word, f"{name}::{ADDRESS_FORM}")
        return _service_address(word, name, arguments[0], line)
    if name == "Filesystem" and not (2 <= len(arguments) <= 4 and arguments[1].startswith("/")):
        raise BadResource("invalid arguments for Filesystem", word, FILESYSTEM_FORM)
    if name == "Filesystem" and posixpath.normpath(arguments[1]) in ("/", "//"):
        raise BadResource("Filesystem cannot be mounted over the root directory", arguments[1], FILESYSTEM_FORM)
    if name in CLASSIC_FORMS:
        fewest, most, form = CLASSIC_FORMS[name]
        if not fewest <= len(arguments) <= most:
            raise BadResource(f"{name} has the wrong number of arguments", word, form)
        if name == "Delay" and not all(_SECONDS.fullmatch(argument) for argument in arguments):
            raise BadResource("the arguments of Delay must be numbers of seconds", word, form)
    return Script(line, word, name, tuple(arguments))


def _service_address(word: str, script: str, spec: str, line: int) -> ServiceAddress:
    address, *parts = spec.split("/")
    rest = [part for part in parts if part] or parts  # The classic script ignores doubled and trailing slashes.
    if not _is_address(address):
        raise BadResource(f"{script}: not an IPv4 address", address, ADDRESS_FORM)
    prefix = _prefix(rest.pop(0)) if rest and (rest[0] == parts[0] or rest[0].isdigit()) else None
    device: str | None = None
    broadcast: str | None = None
    for part in rest:
        if _is_address(part) and broadcast is None:
            broadcast = part
        elif device is None and broadcast is None and _DEVICE.fullmatch(part):
            device = part
        else:
            raise BadResource("neither an interface nor a broadcast address", part, ADDRESS_FORM)
    _check_address(address, prefix, broadcast)
    device, _, label = (device or "").partition(":")
    return ServiceAddress(line, word, script, address, prefix, device or None, label or None, broadcast)


def _check_address(text: str, prefix: int | None, broadcast: str | None) -> None:
    """Reject an address that cannot be a virtual IP, and a broadcast address outside its subnet."""
    address = ipaddress.IPv4Address(text)
    if address.is_multicast or address.is_unspecified or address.is_reserved:
        raise BadResource("not a host address", text, "an address that clients can connect to")
    if prefix is None:
        return
    network = ipaddress.IPv4Network((text, prefix), strict=False)
    if prefix < 31 and address in (network.network_address, network.broadcast_address):
        raise BadResource(
            f"cannot use the network or broadcast address of {network}", text, "a host address in that subnet"
        )
    if broadcast is not None and ipaddress.IPv4Address(broadcast) not in network:
        raise BadResource("the broadcast address is outside the subnet", broadcast, f"an address in {network}")


def _address6(word: str, line: int) -> Script:
    """Parse an IPv6addr resource. The address is a single argument even if it contains `::`."""
    spec = word.partition("::")[2]
    spec = spec.removesuffix("/") if spec.count("/") > 1 else spec
    address, *rest = spec.split("/")
    if not _is_ipv6(address):
        raise BadResource("IPv6addr: not an IPv6 address", address, ADDRESS6_FORM)
    if rest and not (rest[0].isascii() and rest[0].isdigit() and len(rest[0]) <= 3 and 1 <= int(rest[0]) <= 128):
        raise BadResource("invalid prefix length", rest[0], "a number from 1 to 128, as in 2001:db8::1/64")
    if len(rest) > 2 or (len(rest) == 2 and _DEVICE.fullmatch(rest[1]) is None):
        raise BadResource("invalid network interface name", "/".join(rest[1:]), ADDRESS6_FORM)
    return Script(line, word, "IPv6addr", (spec,))


def is_disk(device: str) -> bool:
    """Return whether `device` is a block device, whose file system is corrupted if two nodes mount it."""
    return device.startswith(("/dev/", "LABEL=", "UUID=", "-L", "-U"))


def _prefix(part: str) -> int:
    """Parse a prefix length, given as a number or as a netmask such as 255.255.0.0."""
    if part.isascii() and part.isdigit() and len(part) <= 2 and 1 <= int(part) <= 32:
        return int(part)
    try:
        if _is_address(part) and (length := ipaddress.IPv4Network(f"0.0.0.0/{part}").prefixlen):
            return length
    except ValueError:
        pass
    raise BadResource("invalid prefix length", part, "a number from 1 to 32, as in 172.16.20.100/16")


def _is_address(word: str) -> bool:
    return isinstance(parse_address(word), ipaddress.IPv4Address)


def _is_ipv6(word: str) -> bool:
    return isinstance(parse_address(word), ipaddress.IPv6Address)


def _hint(name: str) -> str:
    if re.fullmatch(r"\d[\d.]*(?:/.*)?", name):
        return f"a script name, or a complete IPv4 address for a virtual IP, in the form {ADDRESS_FORM}"
    if ":" in name:
        return "NAME::ARGUMENT, with two colons"
    return "the name of a script in resource.d or init.d (no path), or an address"
