"""Preprocess keepalived.conf for one node: strip comments; expand includes, conditions, parameters and sequences."""

from __future__ import annotations

import glob
import os
import re
from collections.abc import Iterator

from msgspec import Struct

from ipc.size_limits import IMPORT_BYTES_MAX
from ipc.text.encodings import decode_text
from ipc.tool_error import Failure
from manage.common.compression import read_file
from manage.importers.proposal import NotImported, Place, PreviewNote, Source, Verdict

HOME = "/etc/keepalived"
LINES_MAX = 100_000
"""The maximum number of lines after includes and sequences are expanded."""
LINE_LETTERS_MAX = 4096
_DEPTH_MAX = 20
_CODE = re.compile(r"""(?:[^#!"']+|"(?:[^"\\]|\\.)*"|(?<!\S)'[^']*'|["'])*+""")
_PASSWORD = re.compile(r"\bauth_pass\s+(?:[^\s{}#!]*(?=\}+(?:\s|$))|\S+)")
"""Matches `auth_pass` and its value, but not a closing brace after it."""
_DEFINITION = re.compile(r"\$([A-Za-z_]\w*)=(.*)", re.DOTALL)
_USE = re.compile(r"\$\{([A-Za-z_]\w*)\}|\$([A-Za-z_]\w*)(?=\s|$)")
_CONDITION = re.compile(r"@(\^?)(\S+)\s*")
_REPETITION = re.compile(r"~(SEQx?|LST)\s*\(([^)]*)\)\s*")
_INCLUDE = re.compile(r"include[rmwba]?\s+(.+)")
_PLACEHOLDER = re.compile(r"\{\{\s*(?!(end|else|println)\b)[A-Za-z_][\w.]*\s*(\}\}|[|\[])|<%=|\{%-?\s")
"""Matches template placeholders even within quotes, but not arguments such as docker's --format '{{.State}}'."""
_TEMPLATE = re.compile(r"\{\{.*?\}\}|\{%|<%")
_FOREIGN = (
    (_TEMPLATE, "this is a template: import the rendered file from the nodes instead"),
    (re.compile(r"^(<{7}|={7}|>{7})"), "the line is an unresolved merge conflict marker"),
    (re.compile(r"[\udc80-\udcff]"), "the line is not valid UTF-8; only comments may use another encoding"),
    (re.compile(r"[\x00-\x08\x0e-\x1f]"), "the line has a control character"),
    (re.compile(r"(?<!\S)[\u201c\u201e\u2018]"), 'a typographic quotation mark: expected "'),
)


class Line(Struct, frozen=True):
    """A preprocessed line and its position in the source file."""

    place: Place
    text: str


class Reader:
    """Preprocesses a keepalived.conf as one node sees it, given that node's config-id (`keepalived -i`).

    `ids` collects the IDs that appear in conditional `@ID` lines.
    """

    def __init__(self, source: Source, config_id: str, remarks: list[PreviewNote]) -> None:
        self.ids: dict[str, None] = {}
        self._source = source
        self._id = config_id
        self._remarks = remarks
        self._values = {"_INSTANCE": config_id}
        self._count = 0
        self._directory = os.path.dirname(os.path.abspath(source.name))
        self._is_copy = not f"{self._directory}/".startswith(("/etc/", "/usr/local/etc/"))

    def lines(self) -> list[Line]:
        """Return all preprocessed lines. Raises NotImported."""
        return list(self._file(self._source.name, self._source.data, 0))

    def _file(self, name: str, data: bytes, depth: int) -> Iterator[Line]:
        text = decode_text(data, name)
        numbered = enumerate(re.split(r"\r*\n|\r", text), 1)
        for number, line in numbered:
            place = Place(name, number)
            parts = [self._code(place, line)]
            while parts[-1].endswith("\\") and "$" in parts[0] and (following := next(numbered, None)):
                parts[-1] = parts[-1][:-1].strip()
                parts.append(self._code(Place(name, following[0]), following[1]))
            yield from self._line(place, "\n".join(parts), depth)

    def _code(self, place: Place, line: str) -> str:
        self._check_limits(place, 0)
        if len(line) > LINE_LETTERS_MAX:
            raise NotImported((place, f"the line has more than {LINE_LETTERS_MAX} characters"))
        found = _CODE.match(_PASSWORD.sub("auth_pass", line))  # The unused password may contain any character.
        assert found is not None
        code = found[0].strip()
        bare = code if _PLACEHOLDER.search(code) else re.sub(r'"[^"]*"', '""', code)
        for pattern, cause in _FOREIGN:
            if pattern.search(bare if pattern is _TEMPLATE else code):
                raise NotImported((place, cause))
        return code

    def _check_limits(self, place: Place, depth: int) -> None:
        self._count += 1
        if self._count > 2 * LINES_MAX:  # Each line is counted twice: when read and when expanded.
            raise NotImported((place, f"the configuration has more than {LINES_MAX} lines"))
        if depth > _DEPTH_MAX:
            raise NotImported(
                (
                    place,
                    f"includes or parameters are nested more than {_DEPTH_MAX} levels deep: check for a circular "
                    "reference",
                )
            )

    def _line(self, place: Place, text: str, depth: int) -> Iterator[Line]:
        self._check_limits(place, depth)
        if found := _CONDITION.match(text):
            self.ids[found[2]] = None
            if (found[2] == self._id) != bool(found[1]):
                yield from self._line(place, text[found.end() :], depth + 1)
        elif found := _DEFINITION.fullmatch(text):
            self._values[found[1]] = found[2].strip()
        elif (found := _REPETITION.match(text)) is not None:
            for values in _rounds(place, found[1], self._substitute(place, found[2])):
                self._values |= values
                yield from self._line(place, text[found.end() :], depth + 1)
        elif (filled := self._substitute(place, text)) != text:
            for part in re.split(r"(?<!\\)\n", filled):
                yield from self._line(place, part.strip(), depth + 1)
        elif found := _INCLUDE.fullmatch(text):
            yield from self._included(place, found[1].strip("\"'"), depth + 1)
        elif text:
            yield Line(place, text)

    def _substitute(self, place: Place, text: str) -> str:
        """Replace the `$NAME` parameters in a keepalived.conf line with their values, in a single pass.

        The caller must preprocess the result again, because it may define further parameters.
        """

        def value(found: re.Match[str]) -> str:
            name = found[1] or found[2]
            return self._original_directory(place) if name == "_PWD" else self._values.get(name, found[0])

        filled = _USE.sub(value, text)
        if any(len(line) > LINE_LETTERS_MAX for line in filled.split("\n")) or len(filled) > LINES_MAX:
            raise NotImported(
                (place, f"the line has more than {LINE_LETTERS_MAX} characters after parameter substitution")
            )
        return filled

    def _original_directory(self, place: Place) -> str:
        """Return the directory in which a keepalived configuration file was located on the node that it came from.

        Files outside /etc are assumed to have been copied from /etc/keepalived.
        """
        directory = os.path.dirname(os.path.abspath(place.file))
        if not self._is_copy or not directory.startswith(self._directory):
            return directory
        return HOME + directory.removeprefix(self._directory)

    def _included(self, place: Place, pattern: str, depth: int) -> Iterator[Line]:
        path = os.path.join(glob.escape(os.path.dirname(place.file)), pattern)
        if pattern.startswith(f"{HOME}/"):  # Resolve it within the copied directory.
            path = os.path.join(glob.escape(os.path.dirname(self._source.name)), pattern.removeprefix(f"{HOME}/"))
        names = [name for each in _choices(place, path) for name in sorted(glob.glob(each)) if os.path.isfile(name)]
        if not names and not re.search(r"[*?\[{]", pattern):
            raise NotImported(
                (
                    place,
                    f"include {pattern}: there is no file {path}; copy the whole directory that contains "
                    "keepalived.conf, and import from that copy",
                )
            )
        if not names:
            text = (
                f"no file matches {path}: if these included files exist on the original node, copy that "
                "node's whole keepalived directory and import from that copy"
            )
            self._remarks.append(PreviewNote(Verdict.TO_DO, place, text))
        elif self._is_copy and os.path.isabs(pattern) and not pattern.startswith(f"{HOME}/"):
            text = (
                f"the included file {pattern} was read from this machine. If the file is different on "
                "another node, copy that version to this machine and point the include line to the copy"
            )
            self._remarks.append(PreviewNote(Verdict.TO_DO, place, text))
        for name in names:
            try:
                data = read_file(name, IMPORT_BYTES_MAX)
            except Failure as error:
                raise NotImported((place, f"include {pattern}: {error.text}")) from None
            yield from self._file(name, data, depth)


def _choices(place: Place, pattern: str) -> list[str]:
    """Expand `{a,b}` alternatives in an include pattern."""
    if pattern.count(",") > _DEPTH_MAX // 2:
        raise NotImported(
            (
                place,
                f"include: the file pattern has too many alternatives (more than {_DEPTH_MAX // 2} commas "
                "between braces)",
            )
        )
    found = re.search(r"\{([^{}]*,[^{}]*)\}", pattern)
    if found is None:
        return [pattern]
    chosen = (pattern[: found.start()] + word + pattern[found.end() :] for word in found[1].split(","))
    return list(dict.fromkeys(each for one in chosen for each in _choices(place, one)))


def _rounds(place: Place, kind: str, inside: str) -> Iterator[dict[str, str]]:
    """Yield the values of the loop variables for each iteration of keepalived's `~SEQ` or `~LST` directive."""
    if kind == "LST":
        sets = re.findall(r"\{([^}]*)\}", inside) if "{" in inside else inside.split(",")
        names, *rows = [[word.strip() for word in each.split(",")] for each in sets or [""]]
        yield from (dict(zip(names, [*row, *[""] * len(names)], strict=False)) for row in rows)
        return
    name, *words = [word.strip() for word in inside.split(",")]
    try:
        *before, last = [int(word, 16 if "x" in word else 10) for word in words]
        first = before[0] if before else -1 if last < 0 else 1
        step = before[1] if before[1:] else -1 if last < first else 1
        numbers = range(first, last + (1 if step > 0 else -1), step)
    except ValueError:
        raise NotImported((place, f"~{kind}({inside}): expected (NAME, [START, [STEP,]] END)")) from None
    yield from ({name: f"{number:x}" if kind == "SEQx" else str(number)} for number in numbers)
