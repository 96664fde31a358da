"""Derives the files and other items that a primitive uses on this node.

No server's syntax is parsed. An absolute path in a configuration file or script counts if that path exists.
"""

from __future__ import annotations

import glob
import os
import pwd
import re
import stat
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path, PurePath

from ipc.access.user_groups import find_user
from manage.resources.service_files import packages
from manage.resources.service_files.data_directories import DataDeclaration, bind_mounts_of, is_written, was_modified
from manage.resources.service_files.examination import hosts_entries
from manage.resources.service_files.items import FILES_MAX, Item
from manage.resources.service_files.path_rules import (
    DATA,
    STATE,
    VOLATILE,
    is_below,
    is_configuration,
    is_excluded,
    is_node_specific,
    is_shared_directory,
    network_mounts,
    token_pattern,
    walk,
)
from manage.state.status.failover_readiness import DataPlace

_PATHS_MAX = 500
_TEXT_BYTES_MAX = 256 << 10
_LINKS_MAX = 10
_COMMENT = re.compile(r"^\s*[#;].*|\s#.*", re.MULTILINE)
_PATH = re.compile(r"(?<![\w/.$}~*)-])/[\w.@+~-][\w.@+~/-]*")
_LOCAL_PORT = re.compile(r"(?:127\.0\.0\.1|localhost|\[::1\]):(\d{1,5})\b")
_WORD = re.compile(r"[\w.-]+")
_MERGED = ("/bin", "/sbin", "/lib", "/lib64", "/var/run")
_PACKAGED_UNITS = "/usr/lib/systemd/system"
_SCRIPTS = (".py", ".sh", ".pl", ".rb", ".js", ".php", ".jar")
_ACCOUNT = re.compile(r"(?:user|uid|owner)[\s=:\"']+([a-z_][\w-]*)", re.IGNORECASE)
_HOMES = ("/var/lib/*", "/var/spool/*", "/var/*", "/srv/*")
_PACKAGED_AGENTS = tuple(f"/usr/lib/ocf/resource.d/{each}/" for each in ("pacemaker", "pacekeeper"))
_OF_THE_SYSTEM = ("/var/lib", "/var/spool", "/var/lib/systemd", "/var/lib/misc", "/var/lib/dpkg")
_TABLES = (".db", ".cdb", ".lmdb")
"""A server that is given /etc/aliases reads the table that was compiled from that file."""
_MAIL_SERVERS = frozenset({"mail-transport-agent", "MTA"})
_MODULE_PREFIXES = ("python3-", "php", "ruby-", "node-")
_INTERPRETERS = re.compile(r"(ba|da|z)?sh|env|flock|nice|sleep|true|python[\d.]*|perl|ruby[\d.]*|java|node(js)?")


class FileList:
    """Collects the items of one primitive."""

    def __init__(
        self,
        mount_points: Collection[str],
        node_names: Collection[str],
        excluded: Sequence[str],
        declaration: DataDeclaration | None = None,
    ) -> None:
        """Start with an empty list. `mount_points` are the directories that the cluster mounts during a failover."""
        self._network_mounts = list(network_mounts())
        self._mount_points = {*mount_points, *bind_mounts_of(mount_points)}
        self._node_name = re.compile(token_pattern(node_names))
        self._excluded = tuple(excluded)
        self._ignored = self._excluded
        """The administrator's exclusions, and the directories that need not exist before a start."""
        self._items: dict[Item, None] = {}
        self._seen: set[tuple[str, bool]] = set()
        self._is_in_script = False
        self._guesses: dict[str, bool] = {}
        """For each listed path, whether it is a directory that only scripts mention."""
        self._written: set[str] = set()
        self._declaration = declaration or DataDeclaration()
        self._data: set[str] = set()
        """The written paths whose content should survive a failover."""
        self._requested: list[str] = []
        self._state: set[str] = set()
        self._packaged = set(STATE)
        """The directories that the service's packages or the base system have installed."""
        self.words: set[str] = set()
        """The words in the service's configuration files and scripts."""
        self.user = ""
        """The unprivileged user who runs the service."""
        self._system_paths: dict[str, bool] = {}
        """The paths that a package may own, and whether that package's version matters."""
        self._configured_by: list[str] = []
        """The unit files whose package has the service's configuration directory."""
        self.sockets: set[str] = set()
        """The Unix sockets and local TCP ports that the files mention."""

    def add(self, item: Item) -> None:
        if not is_excluded(item.name, self._ignored):
            self._items[item] = None

    def exclude(self, directories: Iterable[str]) -> None:
        self._ignored += tuple(map(glob.escape, directories))

    def add_requested(self, pattern: str) -> None:
        """Add paths that the administrator has named. The rules for data and system files do not apply to them."""
        for path in sorted(glob.glob(pattern))[:_PATHS_MAX] or [pattern]:
            if os.path.isabs(path) and (resolved := self._resolve(path)):
                self._requested.append(resolved)
                self._add_content(resolved)

    def add_optional(self, path: str) -> None:
        """Add a configuration file or directory, which should be missing on the other nodes if it is missing here."""
        if not is_below(path, VOLATILE) and (resolved := self._resolve(path)):
            self._add_content(resolved)

    def add_environment_file(self, pattern: str) -> None:
        for path in sorted(glob.glob(pattern)) or [pattern]:
            self.add_optional(path)
            if resolved := self._resolve(path):
                self._follow_references(resolved)

    def add_unit_file(self, path: str) -> None:
        """Add a unit file, or its package with the package's configuration."""
        if self.is_system_path(path):
            self.add_packaged_unit(path, has_configuration=True)
        else:
            self.add_optional(path)

    def add_packaged_unit(self, path: str, *, has_configuration: bool) -> None:
        if self.is_system_path(path := os.path.realpath(path)):
            self._system_paths[path] = True
            self._configured_by += [path] if has_configuration else []

    def add_program(self, path: str, *, has_configuration: bool = True) -> None:
        """Add an executable or script. A program outside the system's directories includes its own directory."""
        if not os.path.isabs(path) or not (resolved := self._resolve(path)) or is_below(resolved, VOLATILE):
            return
        if not self.is_system_path(resolved):
            self._add_content(resolved)
            self._follow_references(resolved)
        elif _INTERPRETERS.fullmatch(name := os.path.basename(resolved)):
            self._system_paths.setdefault(resolved, False)
        else:
            self._system_paths[resolved] = True
            if has_configuration:
                self.add_conventional_paths(name)
        directory = os.path.dirname(path).removesuffix("/bin").removesuffix("/sbin")
        if directory and not is_below(directory, (*DATA, "/etc")) and not self.is_system_path(directory):
            self.add_application(directory)

    def add_agent(self, path: str) -> None:
        """Add an init script, or an OCF agent that is not one of the standard ones."""
        if not self.is_system_path(path):
            self.add_path(path)
        elif not path.startswith(_PACKAGED_AGENTS):
            self._system_paths.setdefault(path, False)

    def is_script(self, path: str) -> bool:
        """Return whether an argument names a program for an interpreter."""
        if not os.path.isabs(path) or is_below(os.path.normpath(path), self._network_mounts):
            return False
        return os.path.isfile(path) and (path.endswith(_SCRIPTS) or os.access(path, os.X_OK))

    @staticmethod
    def is_system_path(path: str) -> bool:
        """Return whether a path is in the directories that the package manager fills."""
        return is_below(path, ("/usr", "/lib", "/lib64", "/bin", "/sbin")) and not is_below(path, ["/usr/local"])

    def add_application(self, directory: str) -> None:
        """Add the directory in which an application is installed."""
        if is_below(directory, DATA) or self.is_system_path(directory):
            self.add_path(directory)
        elif not is_below(directory, VOLATILE) and (resolved := self._resolve(directory)):
            is_remote = is_below(resolved, self._network_mounts)
            if is_remote or (os.path.isdir(resolved) and not is_shared_directory(resolved)):
                self._add_content(resolved)

    def add_conventional_paths(self, name: str) -> None:
        for path in (f"/etc/{name}", f"/etc/{name}.conf", f"/etc/default/{name}", f"/etc/sysconfig/{name}"):
            self.add_path(path)
        for path in filter(os.path.isdir, (f"/var/lib/{name}", f"/var/log/{name}")):
            self.add_written(path)

    def add_written(self, path: str, *, is_data: bool = True) -> None:
        """Add a file or directory to which the service writes. Only the directory's owner and mode are compared.

        Without `is_data`, the path is known to be a log or PID file, which a failover need not keep.
        """
        if is_below(path, VOLATILE):
            self.add_path(path)
            return
        if not (resolved := self._resolve(path)) or is_below(resolved, VOLATILE):
            return
        self._written.add(resolved)
        is_reachable = not is_below(resolved, self._network_mounts)
        directory = resolved if not is_reachable or os.path.isdir(resolved) else os.path.dirname(resolved)
        kept = resolved
        if is_below(directory, DATA) and not directory.startswith("/var/log/"):
            depth = 3 if is_below(directory, ["/var/mail"]) else 4
            directory = "/".join(directory.split("/")[:depth])  # The service manages the subdirectories.
            kept = resolved if directory in ("/var/lib", "/var/spool") else directory
        if directory != "/" and (not is_reachable or os.path.isdir(directory)):
            self.add(Item("data", directory, user=self.user))
            if self.user and is_excluded(directory, self._ignored) and not is_excluded(directory, self._excluded):
                self._items[Item("data", directory, user=self.user, is_guess=True)] = None
        is_persistent = is_below(kept, STATE) or not is_below(kept, DATA)
        exists = not is_reachable or os.path.isdir(resolved) or os.path.isfile(resolved)
        if is_data and is_persistent and exists and kept not in _OF_THE_SYSTEM:
            self._data.add(kept)

    def add_changed_files(self, since: float) -> None:
        """Add the files in the application's directories that have changed since the Unix time `since`.

        An administrator's edit looks the same, so only the wizard uses this, and `files` overrides it.
        """
        trees = [each.name for each in self._items if each.kind == "content"]
        for tree in (each for each in trees if os.path.isdir(each) and not is_below(each, ["/etc", *self._requested])):
            boundaries = [*self._network_mounts, *self._mount_points, *self._requested]
            for path, status in islice(walk(tree, self._written.__contains__, boundaries), FILES_MAX):
                if (
                    stat.S_ISREG(status.st_mode)
                    and status.st_mtime > since
                    and Item("content", path) not in self._items
                ):
                    self.add_written(path)

    def add_state(self, path: str) -> None:
        """Add a path that the unit itself declares as written. Listing it in `files` does not make it read-only."""
        self.add_written(path)
        if is_below(path, STATE):
            self._state.add(os.path.realpath(path))

    def add_owned_directories(self, since: float) -> None:
        """Add the directories of the service's user that have changed since the Unix time `since`.

        This finds a default that no file mentions, such as /var/lib/mysql, and skips it once it is no longer used.
        """
        for path in (path for pattern in _HOMES for path in glob.glob(pattern)) if self._uid else ():
            if not is_below(path, (*self._network_mounts, *self._mount_points, "/var/www")):
                with suppress(OSError):
                    status = os.lstat(path)
                    if stat.S_ISDIR(status.st_mode) and status.st_uid == self._uid and was_modified(path, since):
                        self.add_written(path)

    @property
    def _uid(self) -> int:
        account = find_user(self.user) if self.user else None
        return account.pw_uid if account else int(self.user) if self.user.isdecimal() else 0

    def add_path(self, path: str) -> None:
        """Add a path that a command line, a parameter or a file mentions, if the path exists."""
        if not os.path.isabs(path) or (path, self._is_in_script) in self._seen or len(self._seen) > FILES_MAX:
            return
        self._seen.add((path, self._is_in_script))
        if is_below(path, VOLATILE):
            self.sockets.add(os.path.realpath(path) if path.startswith("/var/run/") else path)
        elif path.endswith((".log", ".pid")):
            self.add_written(path, is_data=False)
        elif is_below(os.path.normpath(path), self._network_mounts):
            self.add_written(path)
        elif not is_node_specific(path) and (resolved := self._resolve(path)):
            self._add_resolved(resolved)

    def _add_resolved(self, path: str) -> None:
        if is_below(path, (*DATA, *self._network_mounts)) or is_excluded(path, self._declaration.patterns):
            if path not in DATA or path == "/var/mail":
                self.add_written(path)
        elif is_below(path, VOLATILE) or is_node_specific(path) or not os.path.exists(path):
            return
        elif self.is_system_path(path):
            self._system_paths.setdefault(path, False)
        else:
            status = os.stat(path)
            # The owner of a web site need not be the server.
            if is_written(path, status, status if is_below(path, ["/var/www"]) else None, self._uid):
                self.add_written(path)
            elif stat.S_ISREG(status.st_mode) or (stat.S_ISDIR(status.st_mode) and not is_shared_directory(path)):
                self._add_content(path)
                for table in filter(os.path.isfile, (path + each for each in _TABLES)):
                    self._add_content(table)

    def _resolve(self, path: str) -> str:
        """Add the symbolic links that lead to a path, and return its real path, or "" if it is not to be listed."""
        path = os.path.normpath(path).replace("//", "/")
        for _ in range(_LINKS_MAX):
            if is_below(path, self._mount_points) or is_excluded(path, self._excluded):
                return ""
            if is_below(path, self._network_mounts):
                return path
            link = next(filter(os.path.islink, (*map(str, reversed(PurePath(path).parents)), path)), None)
            if link is None:
                return "" if self._node_name.search(os.path.basename(path)) else path
            if link not in _MERGED and not (
                self.is_system_path(link) or is_below(link, (*VOLATILE, "/etc/alternatives"))
            ):
                self.add(Item("content", link))
            target = os.path.join(os.path.dirname(link), os.readlink(link))
            path = os.path.normpath(target + path.removeprefix(link))
        return ""

    def _add_content(self, path: str) -> None:
        item = Item("content", path)
        self._guesses[path] = self._guesses.get(path, True) and self._is_in_script and os.path.isdir(path)
        if item in self._items or len(self._items) > _PATHS_MAX:
            return
        self.add(item)
        if is_below(path, self._network_mounts):
            return
        if not path.startswith("/etc/") and os.path.isdir(path):
            self._add_data_inside(path)
        elif is_configuration(path):
            tree = walk(path, self._is_unused, [*self._network_mounts, *self._mount_points])
            for each, status in list(islice(tree, FILES_MAX)):
                if stat.S_ISLNK(status.st_mode):
                    self.add_path(each)
                elif stat.S_ISREG(status.st_mode):
                    self._follow_references(each)

    def _add_data_inside(self, tree: str) -> None:
        """Separate the data in an application's directory from its files, and read its top-level settings."""

        def is_skipped(path: str) -> bool:
            return path in self._written or is_excluded(path, (*self._excluded, *self._declaration.patterns))

        top, uid, settings = os.stat(tree), self._uid, []
        for path, status in islice(walk(tree, is_skipped, [*self._network_mounts, *self._mount_points]), FILES_MAX):
            if path != tree and path not in self._requested and is_written(path, status, top, uid):
                self.add_written(path)
            elif stat.S_ISREG(status.st_mode) and os.path.dirname(path) == tree and is_configuration(path):
                settings.append(path)
        for path in settings:
            self._follow_references(path)

    def _is_unused(self, path: str) -> bool:
        """Return whether a path has no effect. Debian enables the files in `*-available` with symbolic links."""
        return path.endswith("-available") or is_excluded(path, self._excluded)

    def _follow_references(self, path: str) -> None:
        if is_below(path, self._network_mounts) or not os.path.isfile(path):
            return
        with suppress(OSError), open(path, "rb") as file:
            content = file.read(_TEXT_BYTES_MAX)
            if b"\0" not in content and b"-----BEGIN " not in content:
                was_in_script = self._is_in_script
                self._is_in_script |= content.startswith(b"#!") or path.endswith(_SCRIPTS)
                try:
                    self.add_text(os.fsdecode(content).removeprefix("\ufeff").replace("\r", "\n"))
                finally:
                    self._is_in_script = was_in_script

    def add_text(self, text: str) -> None:
        """Add the paths, host names and local ports that a text mentions outside comments."""
        text = _COMMENT.sub("", text)
        self.words.update(_WORD.findall(text))
        for name in set(_ACCOUNT.findall(text)):
            self.add_user(name)
        self.sockets.update(_LOCAL_PORT.findall(text))
        for path in _PATH.findall(text):
            self.add_path(path)

    def add_runtime_directories(self, *, may_create: bool) -> None:
        """Add the directories in /run that the service mentions, unless it `may_create` them, and their tmpfiles."""
        directories = {"/".join(each.split("/")[:3]) for each in self.sockets if each.startswith("/run/")}
        for directory in filter(os.path.isdir, sorted(directories)):
            with suppress(OSError, KeyError):
                if not may_create and pwd.getpwuid(os.stat(directory).st_uid).pw_name == self.user:
                    self.add(Item("runtime", directory))
                for path in glob.glob("/etc/tmpfiles.d/*.conf"):
                    if directory in Path(path).read_text(encoding="utf-8", errors="replace").split():
                        self.add(Item("content", path))

    def add_user(self, name: str) -> None:
        if (account := find_user(name)) and account.pw_uid:
            self.add(Item("user", name))

    def add_package_directories(self, database: packages.Owners) -> None:
        """Add the configuration, data and log directories of the service's packages."""
        owners = database.of(self._system_paths)
        names = {owners[each] for each in self._configured_by if each in owners}
        for package, files in sorted(packages.files_of(names).items()):
            if package in database.installed and _MAIL_SERVERS.intersection(database.installed[package].provides):
                self.add_path("/var/mail")  # The distributions' policies make this the default for mailboxes.
            for path in (each.path for each in files):
                parent = os.path.dirname(path)
                is_default = parent in ("/etc/default", "/etc/sysconfig")
                is_top = parent in ("/etc", "/var/lib", "/var/spool", "/var/log") and path not in _OF_THE_SYSTEM
                if is_default or (is_top and not _is_of_other_server(path, package, database)):
                    self._packaged.add(path)
                    self.add_path(path)

    def data(self, database: packages.Owners) -> dict[str, DataPlace]:
        """Return the paths to which the service writes its data, and what a failover does with each."""
        read_only = set(self._requested) - self._state
        paths = sorted(each for each in self._data - read_only if each.isprintable())
        outermost = [each for each in paths if self._data.isdisjoint(map(str, PurePath(each).parents))][:_PATHS_MAX]
        places = {each: self._declaration.place_of(each, is_packaged=each in self._packaged) for each in outermost}
        # The search for a path's package is slow, and matters only for undeclared data.
        packaged = database.of([each for each, place in places.items() if place == "local"])
        return places | {each: self._declaration.place_of(each, is_packaged=True) for each in packaged}

    def software(self, database: packages.Owners) -> tuple[set[str], set[str]]:
        """Return the packages that the service runs on, and the optional ones that it may use."""
        owners = database.of(self._system_paths)
        if not owners:
            return set(), set()
        own = {owners[path] for path, is_versioned in self._system_paths.items() if is_versioned and path in owners}
        modules = (name for name in database.installed if name.startswith(_MODULE_PREFIXES))
        optional = database.extensions(own) | {name for name in modules if name.partition("-")[2] in self.words}
        mentioned = self.words.intersection(database.installed)
        return database.with_dependencies({*owners.values(), *optional}), optional | mentioned

    def finish(self, database: packages.Owners) -> list[Item]:
        """Return the list."""
        owners = database.of(self._system_paths)
        for path, is_versioned in list(self._system_paths.items()):
            if path in owners:
                self.add(Item("package" if is_versioned else "library", owners[path]))
            elif os.path.isfile(path):
                self.add(Item("content", path))
        for name, address in hosts_entries().items():
            is_local = address.startswith(("127.", "::1", "fe00:", "ff0")) and "localhost" in name
            if name in self.words and not (is_local or self._node_name.search(name)):
                self.add(Item("host", name))
        valid = [each for each in self._items if each.name.isprintable()]
        return [self._with_exclusions(each) for each in valid if not self._is_redundant(each)]

    def _is_redundant(self, item: Item) -> bool:
        if item.kind == "library":
            return Item("package", item.name) in self._items
        if item.kind != "content":
            return False
        # Outside /etc, a tree may be too large to compare, while a file in it is not.
        parents = map(str, PurePath(item.name).parents) if item.name.startswith("/etc/") else ()
        trees = (each for each in parents if not self._guesses.get(each))
        is_data = item.name in self._written and item.name not in self._requested
        return is_data or any(Item("content", each) in self._items for each in trees)

    def _with_exclusions(self, item: Item) -> Item:
        if item.kind != "content":
            return item
        omitted = (*self._mount_points, *self._written.difference(self._requested))
        inside = sorted(glob.escape(each) for each in omitted if is_below(each, [item.name]))[:_PATHS_MAX]
        # SQLite keeps its journals next to the database.
        journals = (f"{each}-{end}" for each in inside if each in self._data for end in ("wal", "shm", "journal"))
        excluded = (*self._excluded, *self._declaration.patterns, *inside, *journals)
        return Item("content", item.name, excluded, is_guess=self._guesses.get(item.name, False))


def _is_of_other_server(directory: str, package: str, database: packages.Owners) -> bool:
    """Return whether a directory is named after another package's unit. PHP-FPM has a file in /etc/apache2."""
    unit = os.path.realpath(f"{_PACKAGED_UNITS}/{os.path.basename(directory)}.service")
    return os.path.exists(unit) and database.of([unit]).get(unit, package) != package
