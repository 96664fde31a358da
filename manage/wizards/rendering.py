"""Render wizard templates with Jinja2.

Values that are substituted into crm lines or shell commands are quoted, so that each value remains one word.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Mapping
from functools import cache
from typing import Any

from jinja2 import Environment, StrictUndefined, pass_context
from jinja2.runtime import Context

from cib.catalogue.initial_defaults import RECOVERY_POLICY
from lrmd.classes.systemd import unit_name
from manage.configuration.language.word_splitting import quote
from manage.wizards.parameter_types import pairs, unit_names


class _AlreadyQuoted(str):
    """A string that is already quoted and must not be quoted again."""

    __slots__ = ()


def _quoted(value: object) -> str:
    text = str(value)
    return text if isinstance(value, _AlreadyQuoted) or not text else quote(text)


def _for_shell(value: object) -> str:
    return shlex.quote(str(value))


@pass_context
def _given(context: Context, *names: str) -> _AlreadyQuoted:
    """Format the named parameters as `a=1 b=2`, omitting those that are unset."""
    return _AlreadyQuoted(" ".join(f"{name}={_quoted(context[name])}" for name in names if context[name] != ""))


def unit_resources(identifier: str, units: str) -> list[tuple[str, str]]:
    """Return the resource ID and name of each unit. The first service is the application, and gets `identifier`."""
    names = unit_names(units)
    main = next((each for each in names if unit_name(each).endswith(".service")), names[0])

    def derived(unit: str) -> str:
        name = re.sub(r"\W+", "-", unit.removesuffix(".service"), flags=re.ASCII).strip("-")
        return f"{identifier}-{name.removeprefix(f'{identifier}-')}"

    return [(identifier if each == main else derived(each), each) for each in names]


def _mount_resources(identifier: str, directories: str) -> list[tuple[str, str]]:
    """Return the resource ID and path of each directory."""
    return [
        (identifier + re.sub(r"[^\w.-]", "_", each.replace("/", "-"), flags=re.ASCII), each)
        for each in shlex.split(directories)
    ]


@cache
def _environment(finalize: Callable[[object], str] | None) -> Environment:
    # The output is configuration text, not HTML.
    environment = Environment(
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
        autoescape=False,
        finalize=finalize,
    )
    policy = _AlreadyQuoted(" ".join(map("=".join, RECOVERY_POLICY.items())))
    environment.globals.update(given=_given, pairs=pairs, recovery_policy=policy)
    environment.globals.update(unit_resources=unit_resources, mount_resources=_mount_resources)
    return environment


def render_lines(template: str, values: Mapping[str, Any]) -> str:
    """Render a template of crm lines, quoting values for crm."""
    return _environment(_quoted).from_string(template).render(values)


def render_commands(template: str, values: Mapping[str, Any]) -> str:
    """Render a template of shell commands, quoting values for the shell."""
    return _environment(_for_shell).from_string(template).render(values)


def render_value(template: str, values: Mapping[str, Any]) -> str:
    """Render a default value that may refer to other parameters."""
    return _environment(None).from_string(template).render(values) if "{" in template else template
