"""Reads the administrator's postgresql.conf, and maintains the agent's settings in postgresql.auto.conf.

Every start reads that file, so a server that is started by hand replicates too. The agent never writes postgresql.conf.
"""

import os
import shutil
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import cached_property
from pathlib import Path

from ocf.agent import Exit, fail
from ocf.postgres import config_text
from ocf.postgres.config_text import REQUIRED, RESTRICTED, Setting, format_conninfo, format_settings, is_same_value
from ocf.postgres.installation import Installation
from ocf.postgres.records import slot_name
from ocf.postgres.sync_rules import BLOCK_COMMITS, slot_list

_HEADER = "# Pacekeeper's record of its settings in postgresql.auto.conf. PostgreSQL does not read this file.\n"
_ROLE = ("synchronous_standby_names", "primary_conninfo", "primary_slot_name")
_INCLUDE_DEPTH = 10
_RELEASE_1_1 = ("pacekeeper.conf", *(f"pacekeeper_{name}.conf" for name in ("settings", "limits", "role", "hba")))
"""The files with which release 1.1 started the server."""


class ConfigFiles:
    """The configuration of an instance. Methods that return a boolean report whether the server must reload."""

    def __init__(self, installation: Installation) -> None:
        self._installation = installation
        self._call = installation.call
        self._auto = installation.pgdata / "postgresql.auto.conf"
        self._applied = installation.pgdata / "pacekeeper_applied.conf"
        self._parameter = installation.pgdata / "pacekeeper_settings.conf"
        self._working = installation.pgdata / "pacekeeper_working_settings.conf"
        """The last `settings` that the server has run with. The file exists only while the new ones are untried."""
        self._passfile = installation.pgdata / "pacekeeper.pgpass"
        self._paths: list[Path] = []

    @cached_property
    def _own(self) -> dict[str, Setting]:
        """The effective lines of postgresql.conf and its includes. Raises AgentError."""
        return {each.name: each for each in self._read(self._installation.own_config(), _INCLUDE_DEPTH)}

    def _read(self, path: Path, depth: int) -> Iterator[Setting]:
        self._paths.append(path)
        for each in config_text.parse_config(self._installation.read(path), str(path)):
            if each.name not in ("include", "include_if_exists", "include_dir"):
                yield each
            elif depth and (target := path.parent / each.value) != path:
                self._paths.append(target)
                for file in sorted(target.glob("[!.]*.conf")) if each.name == "include_dir" else [target]:
                    with suppress(OSError):  # The server reports an unreadable file.
                        yield from self._read(file, depth - 1)

    def _values(self, path: Path) -> dict[str, str]:
        return config_text.values_in(self._installation.read(path))

    def value(self, name: str) -> str:
        """Return the text that the files assign to a setting, or "". Raises AgentError."""
        return self._values(self._auto).get(name, self._own[name].value if name in self._own else "")

    def hba_file(self) -> Path:
        """Return the path of the administrator's pg_hba.conf. Raises AgentError."""
        return self._installation.pgdata / (self.value("hba_file") or "pg_hba.conf")

    def ident_file(self) -> Path:
        """Return the path of the administrator's pg_ident.conf. Raises AgentError."""
        return self._installation.pgdata / (self.value("ident_file") or "pg_ident.conf")

    def paths(self) -> list[str]:
        """Return the files and directories that make up the configuration. Raises AgentError."""
        return sorted(map(str, {self.hba_file(), self.ident_file(), self._auto, *self._paths}))

    def standby_names(self) -> str:
        """Return the wait set that the agent last wrote."""
        return self._values(self._applied).get("synchronous_standby_names", "")

    def has_standby_role(self) -> bool:
        """Return whether the agent last configured the server as a standby."""
        return bool(self._values(self._applied).get("primary_slot_name"))

    def has_role(self) -> bool:
        """Return whether the agent has configured this data directory."""
        return self._applied.exists()

    def write_standby_role(self, node: str, primary_host: str) -> bool:
        """Configure the server to stream from a host, or from none if `primary_host` is empty."""
        timeout = self._call.number("replication_timeout")
        conninfo = format_conninfo(
            host=primary_host,
            port=self._call.number("port"),
            user=self._call.text("replication_user"),
            dbname="postgres",  # for the synchronisation of failover slots
            passfile=self._passfile,
            application_name=slot_name(node),
            options=f"-c wal_sender_timeout={timeout}s",
            tcp_user_timeout=timeout * 1000,
        )
        return self._write(dict(zip(_ROLE, (BLOCK_COMMITS, primary_host and conninfo, slot_name(node)), strict=True)))

    def write_primary_role(self, standby_names: str) -> bool:
        """Configure the server to stream from no host, and to wait for the given standbys."""
        return self._write(dict(zip(_ROLE, (standby_names, "", ""), strict=True)))

    def write(self) -> bool:
        """Bring all settings up to date, and keep the role."""
        applied = self._values(self._applied)
        return self._write({name: applied[name] for name in _ROLE if name in applied})

    def _write(self, role: Mapping[str, str]) -> bool:
        installation, applied = self._installation, self._values(self._applied)
        text = installation.read(self._auto)
        enforced, offered = self._wanted(role, text, applied)
        updated = config_text.update_auto_conf(text, applied, enforced, offered)
        has_changed = updated != text and installation.write(self._auto, updated)
        installation.write(self._applied, _HEADER + format_settings(offered | enforced))
        installation.write(self._passfile, config_text.format_passfile(self._call.text("replication_password")))
        return has_changed

    def _wanted(
        self, role: Mapping[str, str], auto_conf: str, applied: Mapping[str, str]
    ) -> tuple[dict[str, str], dict[str, str]]:
        """Return the settings that the agent enforces, and those that ALTER SYSTEM may change."""
        call = self._call
        altered = {
            name: value for name, value in config_text.values_in(auto_conf).items() if applied.get(name) != value
        }
        theirs = {name: each.value for name, each in self._own.items()} | altered
        timeout = f"{call.number('replication_timeout')}s"
        offered = {"listen_addresses": "*", "wal_receiver_timeout": timeout, "wal_retrieve_retry_interval": "1s"}
        if "wal_keep_size" not in theirs:  # Standbys have no slots, so they keep WAL for the time after a failover.
            offered["wal_keep_size"] = "256MB"
        offered |= self._values(self._parameter)
        enforced = {"port": str(call.number("port")), "max_slot_wal_keep_size": str(call.number("max_slot_wal_mb"))}
        enforced |= role
        if not self._has_socket(theirs.get("unix_socket_directories", "")):
            enforced["unix_socket_directories"] = call.text("socketdir")
        for name, allowed in REQUIRED.items():
            if name not in altered or not _is_one_of(altered[name], allowed):
                value = offered.pop(name, theirs.get(name, ""))
                enforced[name] = value if _is_one_of(value, allowed) else allowed[0]
        enforced |= {
            name: value for name, value in RESTRICTED.items() if not is_same_value(theirs.get(name, value), value)
        }
        if role and is_same_value((theirs | offered | altered).get("sync_replication_slots", ""), "on"):
            # A logical consumer must not get ahead of the standbys that can take over its slot.
            enforced["synchronized_standby_slots"] = slot_list(role["synchronous_standby_names"])
        if self._installation.sibling("unarchived").exists():  # Recycling would overwrite the linked files there.
            enforced["wal_recycle"] = "off"
        return enforced, offered

    def _has_socket(self, directories: str) -> bool:
        found = {os.path.realpath(each.strip(' "')) for each in directories.split(",") if each.strip()}
        return os.path.realpath(self._call.text("socketdir")) in found

    def overrides(self) -> list[str]:
        """Describe each setting of the administrator's that is not in effect. Raises AgentError."""
        auto_conf, applied = self._installation.read(self._auto), self._values(self._applied)
        parameter = self._values(self._parameter)
        current = config_text.values_in(auto_conf)
        found = [
            f"the agent overrides {name} in {self._own[name].place}"
            for name, value in applied.items()
            if name in self._own.keys() - parameter.keys()
            and current.get(name) == value
            and not is_same_value(self._own[name].value, value)
        ]
        found += [
            f"the agent has overridden {name} in {self._auto.name}. To confirm, execute ALTER SYSTEM RESET {name}"
            for name in config_text.overridden_in(auto_conf)
        ]
        return found + [
            f"ALTER SYSTEM overrides {name} of the parameter settings"
            for name, value in parameter.items()
            if not is_same_value(current.get(name, value), value)
        ]

    def future_overrides(self) -> list[Setting]:
        """Return the lines that the agent would override if it took over this database. Raises AgentError."""
        auto_conf = self._installation.read(self._auto)
        applied = self._values(self._applied)
        enforced, offered = self._wanted(dict.fromkeys(_ROLE, ""), auto_conf, applied)
        altered = [e for e in config_text.parse_config(auto_conf, str(self._auto)) if applied.get(e.name) != e.value]
        lines, wanted = self._own | {each.name: each for each in altered}, offered | enforced
        return [each for name, each in lines.items() if not is_same_value(wanted.get(name, each.value), each.value)]

    def accept_parameter(self) -> bool:
        """Store the `settings` parameter for `write`. Raise ValueError and keep the old value if it is invalid."""
        installation = self._installation
        settings = config_text.parse_settings(self._call.text("settings"))
        if settings == self._values(self._parameter):
            return False
        directory = installation.pgdata / "pacekeeper_candidate"
        try:
            with installation.as_owner():
                directory.mkdir(exist_ok=True)
                (directory / self._auto.name).touch()
            installation.write(directory / "postgresql.conf", format_settings(settings))
            self._show("port", directory / "postgresql.conf", directory)
        finally:
            with installation.as_owner():
                shutil.rmtree(directory, ignore_errors=True)
        if self.has_role() and not self.has_untried_settings():
            installation.write(self._working, _HEADER + format_settings(self._values(self._parameter)))
        return installation.write(self._parameter, _HEADER + format_settings(settings))

    def has_untried_settings(self) -> bool:
        """Return whether the stored `settings` parameter may prevent a start."""
        return self._working.exists()

    def confirm_settings(self) -> None:
        """Record that the server runs with the stored `settings` parameter."""
        self._installation.remove(self._working)

    def revert_settings(self) -> None:
        """Return to the last `settings` that were confirmed."""
        self._installation.write(self._parameter, self._installation.read(self._working))
        self.write()
        self.confirm_settings()

    def raised_limits(self, minimums: Mapping[str, int]) -> dict[str, int]:
        """Return the settings that are configured below the primary's values, which would halt recovery."""
        return {name: value for name, value in minimums.items() if int(self.configured(name)) < value}

    def configured(self, name: str) -> str:
        """Return the value that a server would use if it started now. Raises AgentError."""
        try:
            return self._show(name, self._installation.own_config(), self._installation.pgdata)
        except ValueError as error:
            fail(Exit.GENERIC, f"PostgreSQL rejects its configuration: {error}")

    def _show(self, name: str, config: Path, directory: Path) -> str:
        """Return a setting's value according to a file. Raise ValueError with PostgreSQL's error."""
        options = ("-c", f"config_file={config}", "-c", f"data_directory={directory}")
        done = self._installation.run("postgres", "-C", name, "-D", str(directory), *options)
        if not done.code:
            return done.output.strip()
        error = done.errors.partition("\n")[0].split(":  ", 1)[-1]
        if directory != self._installation.pgdata:
            error = error.partition(" in file ")[0]
        elif " line " not in error:  # An invalid value has no line number.
            lines = (
                *config_text.parse_config(self._installation.read(self._auto), str(self._auto)),
                *self._own.values(),
            )
            error += next((f" ({each.place})" for each in lines if f'"{each.name}"' in error.lower()), "")
        raise ValueError(error)

    def redirect_old_server(self) -> bool:
        """Make a running server that release 1.1 started read the real pg_hba.conf instead of its copy."""
        copy = self._installation.pgdata / "pacekeeper_hba.conf"
        if copy.is_symlink() or not copy.exists():
            return False
        with self._installation.as_owner():
            link = copy.with_suffix(".new")
            link.unlink(missing_ok=True)
            link.symlink_to(self.hba_file())
            link.replace(copy)
        return True

    def has_old_limits(self) -> bool:
        """Return whether release 1.1 started the running server with raised limits."""
        return bool(self._installation.read(self._installation.pgdata / "pacekeeper_limits.conf"))

    def remove_old_files(self) -> None:
        """Delete the files of release 1.1 that are no longer read. The server must be stopped."""
        for path in (self._installation.pgdata / name for name in _RELEASE_1_1):
            if path != self._parameter:
                self._installation.remove(path)


def _is_one_of(value: str, allowed: tuple[str, ...]) -> bool:
    return any(is_same_value(value, each) for each in allowed)


def stamp(paths: list[str]) -> int:
    """Return a value that changes when one of the files does."""
    total = 0
    for path in paths:
        with suppress(OSError):
            total += os.stat(path).st_ctime_ns
    return total
