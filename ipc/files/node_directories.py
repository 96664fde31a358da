"""The directories in which a node stores its files. An environment variable or option can override each one."""

import os
from dataclasses import dataclass
from pathlib import Path

CONFIG_VARIABLE = "PACEKEEPER_CONFIG_DIR"
STATE_VARIABLE = "PACEKEEPER_STATE_DIR"
RUN_VARIABLE = "PACEKEEPER_RUN_DIR"
LOG_VARIABLE = "PACEKEEPER_LOG_DIR"


@dataclass(frozen=True, slots=True)
class NodeDirectories:
    """A node's configuration, state, run and log directories, and the paths of the files in them."""

    config: Path
    """The directory with ha.cf, authkeys, haresources and the classic scripts in resource.d/."""
    state: Path
    """The directory for data that must survive a reboot, such as the membership state and the CIB."""
    run: Path
    """The directory for sockets, locks and records of running operations. It is empty after a boot."""
    log: Path
    """The default directory for log files."""

    @classmethod
    def from_environment(cls, environ: os._Environ[str] | dict[str, str] | None = None) -> NodeDirectories:
        """Return the directories set in the environment, with defaults for the rest."""
        env = os.environ if environ is None else environ
        return cls(
            config=Path(env.get(CONFIG_VARIABLE) or "/etc/ha.d"),
            state=Path(env.get(STATE_VARIABLE) or "/var/lib/pacekeeper"),
            run=Path(env.get(RUN_VARIABLE) or "/run/pacekeeper"),
            log=Path(env.get(LOG_VARIABLE) or "/var/log/pacekeeper"),
        )

    def environment(self) -> dict[str, str]:
        """The variables that make a child process use these directories."""
        return {
            CONFIG_VARIABLE: str(self.config),
            STATE_VARIABLE: str(self.state),
            RUN_VARIABLE: str(self.run),
            LOG_VARIABLE: str(self.log),
        }

    @property
    def heartbeat_socket(self) -> Path:
        """The socket of the heartbeat daemon."""
        return self.run / "heartbeat.socket"

    @property
    def crmd_socket(self) -> Path:
        """The socket of the controller."""
        return self.run / "crmd.socket"

    @property
    def lrmd_socket(self) -> Path:
        """The socket of the executor."""
        return self.run / "lrmd.socket"

    @property
    def tools_socket(self) -> Path:
        """The socket of the server process that keeps the command-line tools preloaded."""
        return self.run / "tools.socket"

    @property
    def console_socket(self) -> Path:
        """The socket of the web console's privileged process, used by `crm console open`."""
        return self.run / "console.socket"

    @property
    def start_state_pending(self) -> Path:
        """The file that exists from the node's start until the CIB has its start state."""
        return self.run / "start-state-pending"

    @property
    def cib_loaded(self) -> Path:
        """The file that exists if a controller has loaded cib.xml since the node's start."""
        return self.run / "cib-loaded"

    @property
    def remote(self) -> Path:
        """The directory with the certificates and users of clients on other machines."""
        return self.config / "remote"

    @property
    def machine_certificate(self) -> Path:
        """The certificate of a remote node. Full cluster members do not have this file."""
        return self.config / "machines/machine.pem"

    @property
    def cib(self) -> Path:
        """The directory that holds cib.xml, its companion metadata file and the archived versions."""
        return self.state / "cib"


def other_corosync_conf() -> Path | None:
    """Return the corosync.conf path from COROSYNC_MAIN_CONFIG_FILE, which crmsh scripts use, or None."""
    named = os.environ.get("COROSYNC_MAIN_CONFIG_FILE")
    return Path(named) if named else None
