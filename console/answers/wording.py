"""Capitalises messages for display without altering resource or node names."""

from __future__ import annotations

import re
from collections.abc import Container

_PLAINER = {
    "UNCLEAN (offline)": "lost, may still run",
    "UNCLEAN (online)": "has to be fenced",
    "(UNCLEAN)": "(may still run)",
    "peer is no longer part of the cluster": "it left the cluster without saying so",
    "colocation group:members": "its group",
    "masked-probe-failure": "the probe said that it can't work there",
}
_KNOWN = re.compile("|".join(map(re.escape, _PLAINER)))
_STILL_TO_DO = re.compile(r"^after (?=\d+ s: )")


def plainly(text: str) -> str:
    """The same for somebody who has not learnt these words."""
    return _STILL_TO_DO.sub("still to do after ", _KNOWN.sub(lambda found: _PLAINER[found[0]], text))


def begun(clause: str, names: Container[str] = ()) -> str:
    """Capitalise a clause, unless its first word is in `names` or looks like an identifier."""
    first = re.split(r"[ ,:]", clause, maxsplit=1)[0]
    return clause if first in names or re.search(r"[-_./\d]", first) else clause[:1].upper() + clause[1:]
