"""Maintains the generated configuration files in the data directory.

The main file includes the administrator's postgresql.conf, which is never changed, and then the other generated files.
Methods that return a boolean report whether the server must reload.
"""

from pathlib import Path

from ocf.agent import Exit, fail
from ocf.postgres import config_text
from ocf.postgres.config_text import HEADER, format_conninfo, format_settings
from ocf.postgres.installation import Installation
from ocf.postgres.records import slot_name
from ocf.postgres.sync_rules import BLOCK_COMMITS

MAIN_FILE = "pacekeeper.conf"
_DEFAULTS = {"wal_keep_size": "256MB"}
"""Values that postgresql.conf may override. Standbys have no slots, so they keep WAL for the time after a failover."""
_OVERRIDES = {"listen_addresses": "*", "synchronous_commit": "on"}
"""Values that only the `settings` parameter may override."""


class ConfigFiles:
    """The generated configuration of an instance."""

    def __init__(self, installation: Installation) -> None:
        self._installation = installation
        self._call = installation.call
        self._main = installation.pgdata / MAIN_FILE
        self._settings, self._limits, self._role, self._candidate, self.hba = (
            installation.pgdata / f"pacekeeper_{name}.conf"
            for name in ("settings", "limits", "role", "candidate", "hba")
        )
        self._passfile = installation.pgdata / "pacekeeper.pgpass"

    def write_main(self) -> bool:
        """Write the main file and the password file, and disable conflicting results of ALTER SYSTEM."""
        installation, call = self._installation, self._call
        fixed = {
            "data_directory": installation.pgdata,
            "hba_file": self.hba,
            "port": call.number("port"),
            "unix_socket_directories": call.text("socketdir"),
            "max_slot_wal_keep_size": call.number("max_slot_wal_mb"),
        }
        sections = (
            format_settings({**_DEFAULTS, "include": installation.own_config(), **_OVERRIDES}),
            format_settings({"include_if_exists": self._settings, **config_text.FIXED, **fixed}),
            format_settings({"include_if_exists": self._limits, "include": self._role}),
        )
        installation.write(self._passfile, config_text.format_passfile(call.text("replication_password")))
        return installation.write(self._main, HEADER + "".join(sections)) | self._override_alter_system()

    def _override_alter_system(self) -> bool:
        read, path = self._installation.read, self._installation.pgdata / "postgresql.auto.conf"
        names = {
            *config_text.RESERVED,
            *_OVERRIDES,
            *config_text.setting_names(read(self._settings) + read(self._limits)),
        }
        text = read(path)
        cleaned = config_text.without_settings(text, names)
        return cleaned != text and self._installation.write(path, cleaned)

    def write_settings(self) -> bool:
        """Install the `settings` parameter. Raise ValueError and keep the earlier settings if it is invalid."""
        text = HEADER + format_settings(config_text.parse_settings(self._call.text("settings")))
        if text == self._installation.read(self._settings):
            return False
        self._installation.write(self._candidate, text)
        try:
            self._show("port", self._candidate)
        finally:
            self._installation.remove(self._candidate)
        return self._installation.write(self._settings, text)

    def raise_limits(self, minimums: dict[str, int]) -> None:
        """Override the settings that are configured below the primary's values, which would halt recovery."""
        self._installation.write(self._limits, "")
        raised = {name: value for name, value in minimums.items() if int(self._configured(name, self._main)) < value}
        self._installation.write(self._limits, format_settings(raised))
        self._override_alter_system()

    def has_raised_limits(self) -> bool:
        """Return whether `raise_limits` overrides any setting."""
        return bool(self._installation.read(self._limits))

    def find_own_hba(self) -> str:
        """Return the path of the administrator's pg_hba.conf. Raises AgentError."""
        return self._configured("hba_file", self._installation.own_config())

    def hba_text(self, own_hba: str, rules: str) -> str:
        """Return the content of the generated pg_hba.conf."""
        user, role, network = map(self._call.text, ("user", "replication_user", "replication_network"))
        return config_text.format_hba(user, role, network, rules, self._installation.read(Path(own_hba)))

    def write_standby_role(self, node: str, primary_host: str) -> bool:
        """Configure the server to stream from a host, or from none if `primary_host` is empty."""
        timeout = f"{self._call.number('replication_timeout')}s"
        conninfo = format_conninfo(
            host=primary_host,
            port=self._call.number("port"),
            user=self._call.text("replication_user"),
            passfile=self._passfile,
            application_name=slot_name(node),
            options=f"-c wal_sender_timeout={timeout}",
            tcp_user_timeout=self._call.number("replication_timeout") * 1000,
        )
        settings = {
            "synchronous_standby_names": BLOCK_COMMITS,
            "primary_conninfo": conninfo if primary_host else "",
            "primary_slot_name": slot_name(node),
            "wal_receiver_timeout": timeout,
            "wal_retrieve_retry_interval": "1s",
        }
        return self._installation.write(self._role, HEADER + format_settings(settings))

    def write_primary_role(self, standby_names: str) -> bool:
        """Configure the server to stream from no host, and to wait for the given standbys."""
        text = HEADER + format_settings({"synchronous_standby_names": standby_names})
        return self._installation.write(self._role, text)

    def _configured(self, name: str, config: Path) -> str:
        try:
            return self._show(name, config)
        except ValueError as error:
            fail(Exit.GENERIC, f"PostgreSQL rejects its configuration: {error}")

    def _show(self, name: str, config: Path) -> str:
        """Return a setting's value according to a file. Raise ValueError with PostgreSQL's error."""
        pgdata = str(self._installation.pgdata)
        done = self._installation.run("postgres", "-C", name, "-D", pgdata, "-c", f"config_file={config}")
        if done.returncode:
            raise ValueError(done.stderr.partition("\n")[0].split(":  ", 1)[-1])
        return done.stdout.strip()
