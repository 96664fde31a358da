"""Writes packed files on a node, which needs only a shell, coreutils and GNU tar.

Files are unpacked into a private directory beside their destination, flushed and renamed. Each file is therefore
replaced atomically, and none is replaced unless all could be unpacked with their ACLs and extended attributes.
"""

from __future__ import annotations

import base64
import os
import shlex
import tarfile
import time
from collections.abc import Collection, Iterable, Mapping
from itertools import batched, chain
from operator import itemgetter
from typing import NamedTuple

from msgspec.structs import replace

from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.nodes.file_transfer.packed_files import TAR_ATTRIBUTES, Account, PackedFile, null_separated, to_tar
from manage.nodes.remote_execution.run_on_nodes import (
    CHECK_LINKS,
    STDIN_BYTES_MAX,
    STEP_S,
    NodeResult,
    command_error_text,
    run_on,
    script,
)

_QUESTIONS_MAX = 10_000
_FSYNC_FILES_MAX = 16
"""More files are flushed together with their whole filesystem, which is faster."""
_INSPECT = f"""\
{CHECK_LINKS}
while [ $# -gt 0 ]; do
  case $1 in
    user | group)
      found=yes; [ "$1" = user ] && table=passwd || table=group
      [ "$(id -u)" != 0 ] || getent $table -- "$2" >/dev/null || found=
      printf '%s\\0' "$found" ;;
    owner) [ ! -e "$2" ] && printf '0:0\\0' || stat --printf '%u:%g\\0' -- "$2" ;;
    *)
      file=$2
      if [ "$1" = follow ] && [ -L "$2" ]; then file=$(readlink -m -- "$2"); (check_links "$2" "$file"); fi
      if [ -L "$file" ]; then kind=l; elif [ -d "$file" ]; then kind=d; elif [ -f "$file" ]; then kind=f
      elif [ -e "$file" ]; then kind=s; else kind=-; fi
      [ "$file" != "$2" ] || file=
      printf '%s%s\\0' $kind "$file" ;;
  esac
  shift 2
done
"""
"""Answers each pair of arguments with one field."""
_ASK = 'xargs -0 -r -x -n 100 sh -ec "$1" inspect-files | base64'
_RECEIVE = 'umask 077; [ "$2" != 0 ] || mkdir "$1"; [ -O "$1" ]; cat >>"$1/parts"'
_INSTALL = f"""\
{_RECEIVE}
work=$1; stage=$3; export LC_ALL=C
clean() {{ :; }}; trap 'cd /; clean; rm -rf "$work"' EXIT
fail() {{ printf '%s\\n' "$1" >&2; exit 1; }}
# A directory may belong to a service's user, who must not be able to redirect a write by root with a symbolic link.
enter() {{ cd -P -- "$1"; [ "$PWD" = "$1" ] || fail "$1 was replaced during the copy"; }}
enter_stage() {{ enter "${{1%/}}/$stage"; [ -O . ] || fail "$1 was changed during the copy"; }}
# tar only warns if it cannot set an attribute. Without support for ACLs, it also warns about files that have none.
unpack() {{
  tar -xpf "$work/$1" {TAR_ATTRIBUTES} --warning=no-timestamp --warning=no-unknown-keyword 2>"$work/errors" &&
    {{ [ ! -s "$work/errors" ] || {{ [ "$2" = plain ] && ! grep -qv 'acl_.*not supported' "$work/errors"; }}; }} ||
    fail "cannot store the files or their attributes in ${{PWD%/"$stage"}}: $(head -n 3 "$work/errors")"
}}
each() {{ list=$1; shift; xargs -0 -r "$@" -- <"$work/$list"; }}
flush() {{ each "$1" stat --printf '%d %n\\0' | sort -zun | cut -zd ' ' -f 2- | xargs -0 -r sync -f --; }}
save() {{
  mkdir -p "$1"
  tar -C / -cf "$1/replaced.tar" {TAR_ATTRIBUTES} --null --no-recursion --verbatim-files-from -T "$work/$2"
  sync "$1/replaced.tar" "$1"
}}
keep_labels() {{
  [ ! -e /sys/fs/selinux/enforce ] || for name in * .*; do
    [ ! -f "../$name" ] || chcon -h --reference="../$name" -- "$name" 2>/dev/null || :
  done
}}
cd "$work"; tar -xmf parts; rm parts; . ./steps
"""


class NodeFailure(Failure):
    """A command of the installation failed on the node."""

    def __init__(self, result: NodeResult) -> None:
        super().__init__(exit_codes.ERROR, command_error_text(result))
        self.result = result


class Installed(NamedTuple):
    """The result of `install`."""

    backup: str
    """The archive of the replaced files on the node, or "" if there is none."""
    missing: list[Account]


class _Destination(NamedTuple):
    path: str
    """The path on the node, after symbolic links."""
    kind: str
    """The file type: d for a directory, f for a file, l for a link, s for a special file, and - if it is missing."""


def backup_directory(label: str) -> str:
    """Return a new directory name for the files that an installation replaces."""
    name = f"{label}-{time.strftime('%Y%m%d-%H%M%S')}-{os.urandom(2).hex()}"
    return f"{NodeDirectories.from_environment().state}/replaced-files/{name}"


def _missing_accounts(node: str, accounts: Iterable[Account], timeout_s: float) -> list[Account]:
    asked = sorted(set(accounts))
    return [each for each, found in zip(asked, _ask(node, asked, timeout_s), strict=True) if not found]


def install(
    node: str,
    files: Mapping[str, PackedFile],
    *,
    if_missing: Mapping[str, PackedFile] | None = None,
    replaced_links: Collection[str] = (),
    removed: Collection[str] = (),
    backup: str = "",
    requires_accounts: bool = True,
    timeout_s: float = STEP_S,
) -> Installed:
    """Write `files` to their absolute paths on a node, and delete the paths in `removed`. Raises Failure.

    The directories in `if_missing` are only created. Symbolic links on the node are followed, except those in
    `replaced_links`. If `backup` names a directory, everything that changes is first saved there. Unless
    `requires_accounts` is set, a missing account is left out of ACLs, and its files keep their owner or belong to root.
    """
    links = {*replaced_links, *removed, *(path for path, file in files.items() if file.header.issym())}
    places = _destinations(node, [*files, *(if_missing or ()), *removed], links, timeout_s)
    wanted = {path: file for path, file in (if_missing or {}).items() if places[path].kind == "-"} | dict(files)
    missing = _missing_accounts(node, (each for file in wanted.values() for each in file.accounts()), timeout_s)
    if missing and requires_accounts:
        raise Failure(exit_codes.ERROR, f"there is no {' and no '.join(map(str, missing))}")
    if missing:
        owners = _ask(node, [("owner", places[path].path) for path in wanted], timeout_s)
        for (path, file), owner in zip(list(wanted.items()), owners, strict=True):
            wanted[path] = file.without(missing, *map(int, owner.split(":")))
    for path in _with_parents(wanted) - wanted.keys():
        if places[path].kind != "d":
            wanted[path] = _plain_directory(path, places[path])
    changed = {places[path].path for path in (*wanted, *removed) if places[path].kind != "-"}
    steps = _Steps()
    if backup and changed:
        steps.add("save", backup, steps.list_of(each.lstrip("/") for each in sorted(changed)))
    extra = {places[each].path for each in removed if places[each].kind != "-"}
    steps.write({places[path]: file for path, file in wanted.items()}, extra)
    steps.run(node, timeout_s)
    return Installed(f"{backup}/replaced.tar" if backup and changed else "", missing)


def _plain_directory(path: str, place: _Destination) -> PackedFile:
    if place.kind != "-":
        raise Failure(exit_codes.ERROR, f"{path} is not a directory")
    header = tarfile.TarInfo()
    header.type, header.mode, header.mtime = tarfile.DIRTYPE, 0o755, int(time.time())
    return PackedFile(header)


def _with_parents(paths: Iterable[str]) -> set[str]:
    every: set[str] = set()
    for path in paths:
        while path not in every:
            every.add(path)
            path = os.path.dirname(path)
    return every


def _destinations(node: str, paths: Iterable[str], links: Collection[str], timeout_s: float) -> dict[str, _Destination]:
    """Return where the paths and their parents lead on a node. The paths in `links` are not followed."""
    ordered = sorted(_with_parents(paths) - {"/"})
    answers = _ask(node, [("keep" if path in links else "follow", path) for path in ordered], timeout_s)
    places = {"/": _Destination("/", "d")}
    for path, answer in zip(ordered, answers, strict=True):
        parent = places[os.path.dirname(path)]
        inside = os.path.join(parent.path, os.path.basename(path))
        # Below a link that is replaced, the node has answered for the link's target.
        places[path] = (
            _Destination(answer[1:] or inside, answer[0]) if parent.kind == "d" else _Destination(inside, "-")
        )
    return places


def _ask(node: str, questions: Collection[tuple[str, str]], timeout_s: float) -> list[str]:
    answers: list[str] = []
    for part in batched(questions, _QUESTIONS_MAX, strict=False):
        (ran,) = run_on([node], script("inspect-files", _ASK, _INSPECT), timeout_s, null_separated(chain(*part)))
        found = [] if ran.code else os.fsdecode(base64.b64decode(ran.out)).split("\0")[:-1]
        if len(found) != len(part):
            raise NodeFailure(replace(ran, code=ran.code or exit_codes.ERROR, out=""))
        answers += found
    return answers


class _Steps:
    """The commands that `_INSTALL` runs, and the archives and lists that they read."""

    def __init__(self) -> None:
        self._token = os.urandom(8).hex()
        self._stage = f".pacekeeper-{self._token}"
        self._lines: list[str] = []
        self._inputs: dict[str, PackedFile] = {}

    def add(self, *words: str) -> None:
        self._lines.append(shlex.join(words))

    def list_of(self, paths: Iterable[str]) -> str:
        return self._input(null_separated(paths))

    def _input(self, content: bytes) -> str:
        name = str(len(self._inputs))
        self._inputs[name] = PackedFile(tarfile.TarInfo(), content)
        return name

    def _unpack(self, files: Mapping[str, PackedFile]) -> None:
        kind = "acl" if any(each.has_acl for each in files.values()) else "plain"
        self.add("unpack", self._input(to_tar(files, hides_acl_mask=True)), kind)

    def write(self, files: Mapping[_Destination, PackedFile], removed: Iterable[str]) -> None:
        """Add the commands that write and remove files. Raises Failure if a destination is unsuitable."""
        directories = {place: file for place, file in sorted(files.items(), key=itemgetter(0)) if file.header.isdir()}
        contents: dict[str, dict[str, PackedFile]] = {}
        for place, file in files.items():
            if place not in directories:
                if place.kind == "d" or (place.kind == "s" and file.header.isreg()):
                    raise Failure(exit_codes.ERROR, f"{place.path} is not a regular file")
                contents.setdefault(os.path.dirname(place.path), {})[os.path.basename(place.path)] = file
        # A directory's attributes are first tried on an empty one, because a failure would leave it private.
        trials = {place.path: {self._stage: file} for place, file in directories.items() if file.has_attributes}
        stages = {each: os.path.join(each, self._stage) for each in (*contents, *trials)}
        self._lines.append(f"clean() {{ each {self.list_of(stages.values())} rm -rf; }}")
        for place, file in directories.items():
            if place.kind != "d":
                self._create(place, file)
        self.add("each", self.list_of(stages.values()), "mkdir", "-m", "700")
        for directory in stages:
            self.add("enter_stage", directory)
            self._unpack(contents.get(directory, {}) | trials.get(directory, {}))
            self.add("keep_labels")
        staged = [
            f"{stages[each]}/{name}"
            for each in contents
            for name, file in contents[each].items()
            if file.header.isreg()
        ]
        self._flush(staged)
        for directory, named in contents.items():
            self.add("enter_stage", directory)
            self.add("each", self.list_of(named), "mv", "-ft", "..")
        for place, file in directories.items():
            if place.kind == "d":
                self.add("enter", place.path)
                self._unpack({".": file})
        self._flush(sorted({*contents, *(each.path for each in directories)}))
        for path in sorted(removed, reverse=True):
            self.add("enter", os.path.dirname(path))
            self._lines.append(f"rm -df -- {shlex.quote(os.path.basename(path))} || incomplete=1")
        self._lines.append("exit ${incomplete:-0}")

    def _create(self, place: _Destination, directory: PackedFile) -> None:
        parent, name = os.path.split(place.path)
        self.add("enter", parent)
        if place.kind != "-":
            self.add("rm", "--", name)
        self._unpack({name: directory})

    def _flush(self, paths: Collection[str]) -> None:
        if len(paths) > _FSYNC_FILES_MAX:
            self.add("flush", self.list_of(paths))
        else:
            self.add("each", self.list_of(paths), "sync")

    def run(self, node: str, timeout_s: float) -> None:
        steps = PackedFile(tarfile.TarInfo(), os.fsencode("\n".join(self._lines)))
        data = to_tar(self._inputs | {"steps": steps})
        work = f"/var/tmp/pacekeeper-copy-{self._token}"
        for start in range(0, len(data), STDIN_BYTES_MAX):
            end = start + STDIN_BYTES_MAX
            command = script("install-files", _RECEIVE if end < len(data) else _INSTALL, work, str(start), self._stage)
            (ran,) = run_on([node], command, timeout_s, data[start:end])
            if ran.code:
                if start and ran.reached:
                    run_on([node], ["rm", "-rf", work], timeout_s)
                raise NodeFailure(ran)
