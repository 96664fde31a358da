"""Renders the HTML templates. All values are escaped automatically."""

from __future__ import annotations

import hashlib
import re
import shlex
from collections.abc import Sequence
from datetime import UTC, datetime, tzinfo
from importlib.resources import files
from urllib.parse import quote, urlencode

import msgspec
from jinja2 import Environment, PackageLoader, StrictUndefined, Undefined

from cib.values.scalars import readable_interval
from ipc.access.secret_masking import PATTERNS, SECRET_HINT
from ipc.text.control_characters import join_lines
from manage.common.durations import human_duration
from manage.frontend.actions.catalogue import Order
from manage.frontend.view_models.capitalisation import begun
from manage.health.findings.health_finding import SEVERITIES

_TYPES = {"css": "text/css", "js": "text/javascript", "svg": "image/svg+xml"}


def _static() -> dict[str, tuple[bytes, str]]:
    """Return the content and media type of each static file, by name."""
    found = {each.name: each.read_bytes() for each in files("console.web").joinpath("static").iterdir()}
    parts = {f'"./{name}"'.encode(): f'"{_address_of(name, found[name])}"'.encode() for name in found}
    for name, content in found.items():
        # Add content hashes to imports, so that a script never loads a stale cached module.
        found[name] = _IMPORTED.sub(lambda match: parts[match[0]], content)
    return {name: (content, _TYPES[name.rpartition(".")[2]]) for name, content in found.items()}


def _address_of(name: str, content: bytes) -> str:
    """Return a static file's URL with a content hash, so that browsers can cache it indefinitely."""
    return f"/static/{name}?{hashlib.sha256(content).hexdigest()[:12]}"


_IMPORTED = re.compile(rb'(?<=from )"\./[a-z]+\.js"')
STATIC = _static()


def _address(name: str) -> str:
    """Return the URL of a static file."""
    return _address_of(name, STATIC[name][0])


def _clock(at: int, page_at: int, zone: tzinfo) -> str:
    """Format a time for display.

    The date is included only if the time is not on the same day as `page_at`, the time that the page shows.
    """
    then = datetime.fromtimestamp(at, zone)
    same_day = then.date() == datetime.fromtimestamp(page_at, zone).date()
    return then.strftime("%H:%M:%S" if same_day else "%a %d %b %Y, %H:%M")


def _whole(at: int, zone: tzinfo) -> str:
    return datetime.fromtimestamp(at, zone).strftime("%a %d %b %Y, %H:%M:%S %Z")


def _day(at: int, zone: tzinfo) -> str:
    return datetime.fromtimestamp(at, zone).strftime("%a %d %b %Y")


def _since(duration_s: int) -> str:
    return f"{human_duration(duration_s)} ago" if duration_s > 0 else "now"


def _shared_domain(names: Sequence[str]) -> str:
    """Return the domain suffix that all node names share. The console omits this suffix when it lists nodes."""
    domains = {name.partition(".")[2] for name in names}
    return f".{domains.pop()}" if len(domains) == 1 and all(domains) and not names[0][:1].isdigit() else ""


def _iso_time(at: int) -> str:
    return datetime.fromtimestamp(at, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def _name_in_path(name: str) -> str:
    return quote(name, safe="")


def preview_url(order: Order, why: str = "") -> str:
    """Return the URL of an action's preview page.

    If the user must confirm the action a second time, `why` gives the reason to display.
    """
    given = {**msgspec.structs.asdict(order), "why": why}
    return f"/act?{urlencode({name: value for name, value in given.items() if value})}"


_PLACES = {
    "resource": "/resources/",
    "node": "/nodes/",
    "draft": "/drafts/",
    "version": "/history/versions/",
    "access": "/access/users/",
}
"""The URL prefix of an action's target, by the first component of the action name."""


def _target_url(order: Order) -> str:
    """Return the URL of the page for an action's target."""
    if " " in order.name:
        return "/resources"  # The action has several targets.
    place = _PLACES.get(order.action.partition(".")[0])
    return place + _name_in_path(order.name) if place is not None else "/"


def _printable(value: object) -> object:
    """Reject a macro or method in a page's output. An imported macro silently hides a variable of the same name."""
    if callable(value) and not isinstance(value, Undefined):
        raise TypeError(f"a template prints {value!r} instead of calling it")
    return value


_TEMPLATES = Environment(
    loader=PackageLoader("console.web"),
    autoescape=True,
    undefined=StrictUndefined,
    finalize=_printable,
    auto_reload=False,
    trim_blocks=True,
    lstrip_blocks=True,
)
_TEMPLATES.filters |= {
    "clock": _clock,
    "shell": shlex.quote,
    "lines": join_lines,
    "whole": _whole,
    "day": _day,
    "since": _since,
    "begun": begun,
    "severity": SEVERITIES.__getitem__,
    "domain": _shared_domain,
    "iso": _iso_time,
    "path": _name_in_path,
    "order": preview_url,
    "place": _target_url,
    "duration": human_duration,
    "interval": readable_interval,
}
_TEMPLATES.globals["static"] = _address
_TEMPLATES.globals["secret_names"] = "|".join(each.replace("*", r"[\w.-]*") for each in PATTERNS)
_TEMPLATES.globals["secret_hint"] = SECRET_HINT


def load_all() -> None:
    """Load all templates in advance, before the process drops its privileges."""
    for name in _TEMPLATES.list_templates():
        _TEMPLATES.get_template(name)


def render(template: str, **values: object) -> str:
    return _TEMPLATES.get_template(template).render(values)
