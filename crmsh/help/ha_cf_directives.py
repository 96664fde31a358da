"""Help pages for the directives of ha.cf."""

from __future__ import annotations

from crmsh.invocation.line_wrapping import wrapped
from heartbeat.config.ha_cf_reference import DIRECTIVES, FILE_FORMAT, DirectiveHelp

_WIDTH = 79


def directive_sections() -> dict[str, list[DirectiveHelp]]:
    """Return the directives grouped by section title, in display order."""
    sections: dict[str, list[DirectiveHelp]] = {}
    for directive in DIRECTIVES:
        sections.setdefault(directive.section, []).append(directive)
    return sections


def directive_index() -> str:
    """Return the help overview for ha.cf: a description of its format and the names of all directives."""
    groups = [f"{title}: {', '.join(each.name for each in group)}" for title, group in directive_sections().items()]
    return wrapped("\n\n".join([FILE_FORMAT, *groups, "For details, run 'crm help ha.cf DIRECTIVE'."]), _WIDTH)


def directive_page(name: str) -> str:
    """Return the help page of an ha.cf directive, or "" if there is none.

    Any spelling that ha.cf accepts is recognised.
    """
    for each in DIRECTIVES:
        if each.name.replace("-", "_") == name.lower().replace("-", "_"):
            head = f"{each.name}: an ha.cf directive\n\nSyntax: {each.syntax}\nDefault: {each.default}"
            return f"{head}\n\n{wrapped(each.description, _WIDTH)}\n"
    return ""
