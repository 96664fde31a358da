"""The setting names that the cluster reads in each kind of attribute set, and the detection of misspelt names."""

from __future__ import annotations

from difflib import get_close_matches
from functools import lru_cache

from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.catalogue.device_parameters import DEVICE_PARAMETERS
from cib.catalogue.legacy_option_names import CLUSTER_NAMES_OF_3
from cib.catalogue.operation_attributes import OPERATION_BY_NAME
from cib.catalogue.resource_meta import INTERNAL_META, META_BY_NAME

OPTION_NAMES = frozenset({*OPTION_BY_NAME, *CLUSTER_NAMES_OF_3})
META_NAMES = frozenset({*META_BY_NAME, *INTERNAL_META})
OPERATION_NAMES = frozenset({*OPERATION_BY_NAME, "OCF_CHECK_LEVEL"})
DEVICE_NAMES = frozenset(setting.name for setting in DEVICE_PARAMETERS)
ALERT_NAMES = frozenset({"enabled", "timeout", "timestamp-format", "services", "health"})

_SIMILARITY_MIN = 0.85
_SHORT_FORMS = {"stickiness": "resource-stickiness", "managed": "is-managed"}


@lru_cache(1024)
def intended_name(name: str, known: frozenset[str]) -> str:
    """Return the known name of which `name` is probably a misspelling, or "" for a known or custom name.

    The cluster compares names exactly, so underscores for hyphens and a different case are misspellings too.
    """
    if name in known:
        return ""
    given = _SHORT_FORMS.get(name, _normalised(name))
    spellings = {_normalised(each): each for each in known}
    typos = [each for each in spellings if _is_one_typo_apart(given, each)]
    close = get_close_matches(given, typos or list(spellings), n=1, cutoff=0 if typos else _SIMILARITY_MIN)
    return spellings[close[0]] if close else ""


def _normalised(name: str) -> str:
    return name.strip().lower().replace("_", "-")


def _is_one_typo_apart(one: str, other: str) -> bool:
    """Return whether two names differ by at most one character or one transposition.

    A similarity ratio alone would miss typos in short names.
    """
    start = next((index for index, each in enumerate(one) if each != other[index : index + 1]), len(one))
    a, b = one[start:], other[start:]
    return a[1:] in (b, b[1:]) or a == b[1:] or a[1::-1] + a[2:] == b
