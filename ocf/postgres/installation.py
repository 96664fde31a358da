"""The paths, programs and system user of a PostgreSQL instance."""

import os
import pwd
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path

from ipc.files.atomic_write import replace_file
from ipc.system.programs import ProgramError, ProgramResult, ProgramTimeout, run_program
from ocf.agent import Call, Exit, fail
from ocf.lib.run_program import SYSTEM_PATH
from ocf.postgres.config_text import parse_environment
from ocf.state_file import head_of

OLDEST_VERSION = 15
_PROGRAM_DIRECTORIES = ("usr/lib/postgresql/{}/bin", "usr/pgsql-{}/bin", "usr/lib/postgresql{}/bin")
_PROGRAM_S = 20.0
_GROUP_LOOKUP_S = 3.0
_TAIL_BYTES = 4096


class Installation:
    """Accesses files and runs programs as the database's system user, who could redirect root with symbolic links."""

    def __init__(self, call: Call) -> None:
        self.call = call
        self.resource = call.instance.partition(":")[0]
        self.pgdata = Path(os.path.realpath(call.text("pgdata") or "/"))
        self.logfile = Path(call.text("logfile") or f"/var/log/postgresql/pacekeeper-{self.resource}.log")

    @cached_property
    def owner(self) -> pwd.struct_passwd:
        """The system user. Raises AgentError."""
        try:
            return pwd.getpwnam(self.call.text("user"))
        except KeyError:
            fail(Exit.NOT_INSTALLED, f"user {self.call.text('user')} does not exist. Install the PostgreSQL server")

    @cached_property
    def bindir(self) -> Path:
        """The directory of the server programs for this database's version. Raises AgentError."""
        versions = [(head_of(self.pgdata / "PG_VERSION") or "").strip(), Path(self.call.text("pgdata")).parent.name]
        version = next(filter(str.isdecimal, versions), "*")
        found = [path for pattern in _PROGRAM_DIRECTORIES for path in Path("/").glob(pattern.format(version))]
        found.sort(key=lambda path: [int(number) for number in re.findall(r"\d+", str(path))], reverse=True)
        candidates = [Path(self.call.text("bindir"))] if self.call.is_set("bindir") else [*found, Path("/usr/bin")]
        installed = [directory for directory in candidates if (directory / "postgres").exists()]
        if not installed:
            wanted = "PostgreSQL" if version == "*" else f"PostgreSQL {version}"
            fail(Exit.NOT_INSTALLED, f"the {wanted} server was not found. Install it, or correct the parameter bindir")
        return installed[0]

    def require_supported_version(self) -> int:
        """Return the major version of the server programs. Raise AgentError if the agent cannot use them."""
        found = re.search(r"\) (\d+)", self.run("postgres", "--version").output)
        if found is None:
            fail(Exit.NOT_INSTALLED, f"cannot run {self.bindir}/postgres as user {self.owner.pw_name}")
        if int(found[1]) < OLDEST_VERSION:
            text = f"PostgreSQL {OLDEST_VERSION} or newer is required, but {self.bindir} has version {found[1]}"
            fail(Exit.NOT_INSTALLED, text)
        if not os.access(self.bindir / "psql", os.X_OK):
            fail(Exit.NOT_INSTALLED, f"{self.bindir}/psql is missing. Install the PostgreSQL client")
        return int(found[1])

    def config_candidates(self) -> list[Path]:
        """Return the places of the administrator's postgresql.conf, in the order of preference."""
        debian = Path("/etc/postgresql", *Path(self.call.text("pgdata")).parts[-2:], "postgresql.conf")
        given = self.call.text("config")
        return [Path(given)] if given else [self.pgdata / "postgresql.conf", debian]

    def own_config(self) -> Path:
        """Return the administrator's postgresql.conf. Raises AgentError."""
        candidates = self.config_candidates()
        existing = [path for path in candidates if path.is_file()]
        if not existing:
            fail(Exit.NOT_INSTALLED, f"{candidates[-1]} does not exist. Copy its directory from the primary")
        return existing[0]

    def server_variables(self) -> dict[str, str]:
        """Return the variables that Debian's tools would give the server. Raises AgentError."""
        variables = parse_environment(self.read(self.own_config().with_name("environment")))
        if "PATH" in variables:  # `spawn` needs the system's programs.
            variables["PATH"] += f":{SYSTEM_PATH}"
        return variables

    def sibling(self, suffix: str) -> Path:
        """Return a path beside the data directory, which a rewind or clone does not overwrite."""
        return Path(f"{self.pgdata}.{suffix}")

    def create_directories(self) -> None:
        """Create the missing directories that contain the data directory, the socket and the log."""
        for directory in (self.pgdata.parent, Path(self.call.text("socketdir")), self.logfile.parent):
            if directory.exists():
                continue
            ancestor = next(each for each in directory.parents if each.exists())
            if ancestor.stat().st_uid == self.owner.pw_uid:
                with self.as_owner():
                    directory.mkdir(parents=True)
            else:
                directory.mkdir(parents=True)
                os.lchown(directory, self.owner.pw_uid, self.owner.pw_gid)

    @contextmanager
    def as_owner(self) -> Iterator[None]:
        """Access files with the system user's permissions."""
        user, group = os.geteuid(), os.getegid()
        os.setegid(self.owner.pw_gid)
        os.seteuid(self.owner.pw_uid)
        try:
            yield
        finally:
            os.seteuid(user)
            os.setegid(group)

    def read(self, path: Path) -> str:
        """Return the content of a file, or "" if it does not exist."""
        with self.as_owner():
            return path.read_bytes().decode(errors="surrogateescape") if path.is_file() else ""

    def last_lines(self, path: Path) -> list[str]:
        """Return the end of a log."""
        if not path.is_file():
            return []
        with self.as_owner(), path.open("rb") as file:
            file.seek(max(0, path.stat().st_size - _TAIL_BYTES))
            return file.read().decode(errors="replace").splitlines()

    def write(self, path: Path, text: str) -> bool:
        """Give a file this content durably, and return whether that changed it."""
        if path.exists() and self.read(path) == text:
            return False
        with self.as_owner():
            replace_file(path, text.encode(errors="surrogateescape"), 0o600)
        return True

    def remove(self, path: Path) -> None:
        """Delete a file if it exists."""
        with self.as_owner():
            path.unlink(missing_ok=True)

    def local_groups(self) -> list[int]:
        """Return the system user's groups in /etc/group. A monitor must not depend on a directory service."""
        rows = (line.split(":") for line in Path("/etc/group").read_text(errors="replace").splitlines())
        return [
            int(row[2]) for row in rows if row[3:] and row[2].isdecimal() and self.owner.pw_name in row[3].split(",")
        ]

    def run(
        self,
        program: str,
        *arguments: str,
        stdin: str = "",
        variables: Mapping[str, str] | None = None,
        groups: Sequence[int] = (),
        limit_s: float = _PROGRAM_S,
    ) -> ProgramResult:
        """Run a PostgreSQL program, or a program with an absolute path. A timeout is returned as a failure.

        Raises OSError if the program cannot be started, which callers handle like an unreadable file.
        """
        owner, command = self.owner, [str(self.bindir / program), *arguments]
        try:
            return run_program(
                command,
                stdin=stdin.encode(errors="replace"),
                env={"PATH": f"{self.bindir}:{SYSTEM_PATH}", "HOME": owner.pw_dir, **(variables or {})},
                cwd="/",
                user=owner.pw_uid,
                group=owner.pw_gid,
                extra_groups={owner.pw_gid, *self.local_groups(), *groups},
                timeout_s=limit_s,
                check=False,
            )
        except ProgramTimeout:
            return ProgramResult(1, raw_errors=f"{program} timed out after {limit_s:g} s".encode())
        except ProgramError as error:
            raise OSError(error.text) from None

    def spawn(self, command: Sequence[str], log: Path, variables: Mapping[str, str] | None = None) -> int:
        """Start a program that outlives the action, and return its pid. Raises AgentError."""
        script = 'umask 077; exec 3>>"$0"; setsid "$@" </dev/null >&3 2>&3 3>&- & echo $!'
        found = self.run("/usr/bin/id", "-G", self.owner.pw_name, limit_s=_GROUP_LOOKUP_S).output
        groups = [int(each) for each in found.split() if each.isdecimal()]
        done = self.run("/bin/sh", "-c", script, str(log), *command, variables=variables, groups=groups)
        if done.code:
            fail(Exit.GENERIC, f"cannot start {command[0]}: {done.errors.strip()}")
        return int(done.output)
