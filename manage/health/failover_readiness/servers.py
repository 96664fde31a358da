"""Checks the configuration files and certificates of nginx, Apache, HAProxy and PostgreSQL."""

from __future__ import annotations

import errno
import glob
import os
import pwd
import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise

from ipc.system.read_only_process import NoLandlock, run_read_only
from manage.health.failover_readiness.requirements import PROGRAM_S, Requirements
from ocf import apache, nginx
from ocf.agent import Call
from ocf.lib.run_program import SYSTEM_PATH, error_line
from ocf.lib.web_server import find_program

_FILES_MAX = 2000
_COMMENT = re.compile(r"(?:^|\s)#.*")
_VALUE = r"""[ \t=]+(?:"([^"\n]*)"|'([^'\n]*)'|([^\s;]+))"""
_DIRECTIVE = re.compile(
    r"(?<![^\s;{])(include(?:optional|_dir|_if_exists)?|serverroot|crt-base|hba_file|ident_file"
    rf"|ssl_certificate(?:_key)?|sslcertificate(?:key)?file|ssl_(?:cert|key)_file|crt|ssl(?=\s*=)){_VALUE}",
    re.IGNORECASE,
)
_PATH = re.compile(r"/[^\s\"':;,()\]]+")


def check_nginx_agent(needs: Requirements, call: Call, *, is_passive: bool) -> None:
    if needs.program(program := find_program(call, nginx.PROGRAMS) or call.text("httpd")):
        check_nginx(needs, [program, *nginx.arguments(call)], is_passive=is_passive)


def check_nginx(needs: Requirements, command: Sequence[str], *, is_passive: bool) -> None:
    packaged = ["/etc/nginx/nginx.conf"] if command[0] == nginx.PROGRAMS[0] else []
    if _check_files(needs, option_values(command, "-c") or packaged) and is_passive:
        # After parsing, nginx tries to create its pid file. That fails, so it never opens its logs or binds its ports.
        _test(needs, "nginx", [*command, "-t"], {}, "syntax is ok")


def check_apache(needs: Requirements, call: Call, *, is_passive: bool) -> None:
    program = find_program(call, apache.PROGRAMS) or (call.text("httpd") if call.is_set("httpd") else "apache2")
    if not needs.program(program):
        return
    if not (configuration := apache.configuration_file(call)):
        if needs.is_visible("/etc/apache2") and needs.is_visible("/etc/httpd/conf"):
            needs.missing("file", "Apache's configuration", "Apache has no configuration file at any standard path")
    elif _check_files(needs, [configuration]) and is_passive:
        _test(needs, "Apache", apache.read_only_test_command(call, program), {})


def check_haproxy(
    needs: Requirements, command: Sequence[str], environment: Mapping[str, str], *, is_passive: bool
) -> None:
    files = option_values(command, "-f")
    if files and _check_files(needs, files) and is_passive:
        _test(needs, "HAProxy", [command[0], "-c", *(word for each in files for word in ("-f", each))], environment)


def check_postgresql(needs: Requirements, configuration: str, data: str, owner: pwd.struct_passwd | None) -> None:
    """Check that the database's owner can read its files. `data` is the data directory, if it is known."""
    if not needs.file(configuration, reader=owner):
        return
    settings = {"hba_file": "pg_hba.conf", **dict(_directives(needs, configuration, owner))}
    needs.file(os.path.join(data, settings["hba_file"]), "if-different", owner)
    if settings.get("ssl", "").lower() in ("on", "true", "yes", "1"):
        for name, default in (("ssl_cert_file", "server.crt"), ("ssl_key_file", "server.key")):
            needs.certificate(os.path.join(data, settings.get(name, default)), owner)


def option_values(command: Sequence[str], option: str) -> list[str]:
    return [value for word, value in pairwise(command) if word == option]


def _check_files(needs: Requirements, files: Sequence[str]) -> bool:
    """Check a web server's configuration files and certificates. Return whether the server can test them here."""
    for file in filter(needs.file, files):
        base = os.path.dirname(file)
        for name, value in _directives(needs, file):
            if name in ("serverroot", "crt-base"):
                base = value
            elif not value.startswith(("@", "data:", "engine:", "pkcs11:")):
                needs.certificate(os.path.join(base, value))
    return all(each.certainty == "if-different" for each in needs.facts.unmet)


def _directives(needs: Requirements, main: str, reader: pwd.struct_passwd | None = None) -> Iterator[tuple[str, str]]:
    """Yield the directives that name files, following includes. Conditions are ignored, and variables are skipped."""
    queue, base = [main], os.path.dirname(main)
    for file in queue:
        patterns = [os.path.join(file, "*.c*")] if needs.is_visible(file) and os.path.isdir(file) else []
        for found in _DIRECTIVE.finditer(_COMMENT.sub("", needs.read(file))):
            name, value = found[1].lower(), found[2] or found[3] or found[4]
            if not value or "$" in value:
                continue
            base = value if name == "serverroot" else base
            if name.startswith("include"):
                patterns.append(os.path.join(base, value))
            else:
                yield name, value
        for path in (path for each in filter(needs.is_visible, patterns) for path in sorted(glob.glob(each))):
            if path not in queue and len(queue) < _FILES_MAX and needs.file(path, "if-different", reader):
                queue.append(path)


def _test(
    needs: Requirements, server: str, command: Sequence[str], environment: Mapping[str, str], passed: str = ""
) -> None:
    """Run a server's own configuration test. The output `passed` counts as success, whatever the exit code."""
    try:
        code, output = run_read_only(command, {**environment, "PATH": SYSTEM_PATH, "LC_ALL": "C"}, PROGRAM_S)
    except NoLandlock:
        text = f"{server}'s configuration test cannot run read-only, because the kernel has no Landlock"
        needs.report("configuration", server, text, "not-checked")
        return
    if not code or (passed and passed in output):
        return
    lines = [each for each in output.splitlines() if "could not open error log file" not in each]
    error = next((each.partition(" : ")[2] for each in lines if each.startswith("[ALERT]")), "")
    error = re.sub(r"^.*\[emerg\] (\d+#\d+: )?", "", error or error_line("\n".join(lines)))
    paths = _PATH.findall(error)
    if not all(map(needs.is_visible, paths)):
        return
    absent = next((each for each in paths if not os.path.exists(each)), "")
    if os.strerror(errno.EACCES) in error:
        needs.report("configuration", server, f"{server}'s configuration test needs to write files", "not-checked")
    elif any(each.subject == absent for each in needs.facts.unmet):
        needs.file(absent)  # The server confirms that it needs this file.
    elif not (absent and needs.may_appear("file", absent)):
        needs.report("configuration", server, f"{server} rejects its configuration", output=error)
