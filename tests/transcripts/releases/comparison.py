"""Compares results with the recorded facts, and applies the deliberate breaks of breaks.toml."""

import re
import tomllib

import msgspec

from tests.transcripts.releases.shapes import Shape
from tests.transcripts.releases.transcript import HERE


class Break(msgspec.Struct, forbid_unknown_fields=True):
    """A deliberate difference from the release."""

    reason: str
    changelog: str
    """A phrase of the changelog entry that gives the upgrade step."""
    cases: dict[str, str]
    """For each case, a regular expression for the beginning of the allowed differences."""


BREAKS = msgspec.convert(tomllib.loads((HERE / "breaks.toml").read_text()), dict[str, Break])


def differences(case, result, *, is_repeatable):
    """Return the recorded facts that a result lacks. A changed exit code is returned as `exit OLD -> NEW`."""
    shape = Shape(result, case.options, is_repeatable=is_repeatable)
    missing = (fact for fact in sorted(case.facts) if not shape.keeps(fact))
    return [f"{fact} -> {shape.exit[5:]}" if fact.startswith("exit ") else fact for fact in missing]


def problems(results, *, is_repeatable, breaks=BREAKS):
    """Describe the unlisted breaks among pairs of a case and its result, and the listed breaks that did not occur."""
    lines = []
    for case, result in results:
        found = differences(case, result, is_repeatable=is_repeatable)
        for title, listed in breaks.items():
            if pattern := listed.cases.get(case.line[2:]):
                unlisted = [each for each in found if not re.match(pattern, each)]
                if unlisted == found:
                    lines += [case.line, f"  the entry {title!r} of breaks.toml is unnecessary"]
                found = unlisted
        if found:
            errors = result.err.splitlines()[-3:]
            lines += [case.line, *(f"  {each}" for each in found), *(f"    {each}" for each in errors)]
    return "\n".join(lines)
