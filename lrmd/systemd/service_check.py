"""The optional parameters of a systemd resource, which check that the running unit answers requests."""

import math
import os
import pwd
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from ipc.text.integer_parsing import is_number
from ocf.lib.command_check import command_problem
from ocf.lib.http_client import PageError, Url, check_port, fetch, read_addresses, read_url

_DEFAULT_TIMEOUT_S = 20


@dataclass(frozen=True, slots=True)
class ServiceCheck:
    """The configured checks, all of which must pass. There may be none."""

    url: str = ""
    addresses: Sequence[Url] = ()
    command: Sequence[str] = ()
    timeout_s: int = _DEFAULT_TIMEOUT_S

    @classmethod
    def from_environment(cls, environ: Mapping[str, str]) -> ServiceCheck:
        """Read the resource's parameters. Raise PageError or ValueError if one is invalid."""
        url, addresses, command, timeout = (
            environ.get(f"OCF_RESKEY_check_{name}", "") for name in ("url", "tcp", "command", "timeout")
        )
        timeout = timeout.removesuffix("s") or str(_DEFAULT_TIMEOUT_S)
        if not is_number(timeout) or not int(timeout):
            raise ValueError(f"{timeout!r} is not a positive number of seconds")
        if url:
            read_url(url)
        return cls(url, read_addresses(addresses) if addresses else (), shlex.split(command), int(timeout))

    @property
    def is_configured(self) -> bool:
        return bool(self.url or self.addresses or self.command)

    def problem(self, limit_s: float) -> str:
        """Run each check once, and return the first failure or "". URLs and arguments may hold passwords, so the text
        omits them.
        """
        seconds = max(1, math.ceil(limit_s))
        try:
            for address in self.addresses:
                check_port(address, seconds)
            if self.url and not (page := fetch(self.url, seconds)).good:
                return f"check_url returned HTTP status {page.status}"
        except PageError as error:
            return str(error)
        problem = command_problem([*self.command], seconds, pwd.getpwuid(os.geteuid())) if self.command else ""
        return problem and f"{self.command[0]}: {problem}"
