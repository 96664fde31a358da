"""Reads environment files such as /etc/default/heartbeat, and validates the node options in them.

Source: systemd.exec(5), EnvironmentFile=.
"""

import codecs
import glob
import re
from pathlib import Path
from typing import NamedTuple

from heartbeat import systemd_unit
from ipc.files.node_directories import NodeDirectories
from ipc.node_options import NAMES, option_error
from ipc.system.linux_distribution import SETTINGS_DIRECTORIES
from ipc.text.config_file_errors import lines_of
from ipc.text.encodings import EncodingError, decode_text

BYTES_MAX = 1024 * 1024
_WHOLE_FILE = "the file"
"""The name in the `Assignment` that stands for a file that systemd cannot read."""
_ASSIGNMENT = re.compile(r"(export\s+)?(\w+)\s*=(.*)", re.ASCII)
_QUOTED = re.compile(r"""(["'])(.*)\1""")


class Assignment(NamedTuple):
    """The definition of an environment variable."""

    place: str
    """The file and, if it is known, the line."""
    name: str
    value: str
    unread: str = ""
    """The reason why systemd does not set the variable, or an empty string."""

    @property
    def error(self) -> str:
        """The error message if this is an invalid node option, or an empty string."""
        error = "" if self.unread else option_error(self.name, self.value)
        return error and f"{self.place}: {error}"


def read_assignments(path: Path) -> list[Assignment]:
    """Return the last definition of each variable. A file that is missing or unreadable has none."""
    try:
        with path.open("rb") as file:
            data = file.read(BYTES_MAX)
        lines = lines_of(decode_text(data, str(path)))
    except OSError:
        return []
    except EncodingError:
        return [Assignment(str(path), _WHOLE_FILE, "", "its encoding is not UTF-8")]
    found = {}
    for number, line in enumerate(lines, 1):
        if match := _ASSIGNMENT.fullmatch(line.strip()):
            name, value = match[2], match[3].strip()
            unread = "systemd ignores lines that begin with 'export'" if match[1] else ""
            if number == 1 and data.startswith(codecs.BOM_UTF8):
                unread = "systemd requires UTF-8 without a byte-order mark"
            quoted = _QUOTED.fullmatch(value)
            found[name, unread] = Assignment(f"{path}:{number}", name, quoted[2] if quoted else value, unread)
    return list(found.values())


def unit_options(directories: NodeDirectories) -> list[Assignment]:
    """Return the node options that systemd will pass to this node. Later files override earlier definitions."""
    if directories != NodeDirectories.from_environment({}):
        return []
    words, patterns = systemd_unit.environment_settings()
    found = [Assignment(f"Environment= of {systemd_unit.UNIT}", *word.partition("=")[::2]) for word in words]
    for pattern in patterns or [f"{directory}/heartbeat" for directory in SETTINGS_DIRECTORIES]:
        found += (each for file in sorted(glob.glob(pattern)) for each in read_assignments(Path(file)))
    return list({(each.name, each.unread): each for each in found if each.name in (*NAMES, _WHOLE_FILE)}.values())
