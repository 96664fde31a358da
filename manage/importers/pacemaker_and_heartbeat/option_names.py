"""Renames cluster options for Pacemaker versions that do not know their current names."""

from cib.catalogue.cluster_options import CLUSTER_OPTIONS
from cib.tree.xml import Element
from cib.values.scalars import compare_versions

_RENAMED_IN = "3.20.5"
"""The feature set of Pacemaker 3.0.2. Earlier versions silently ignore names such as `fencing-timeout`."""


def use_option_names_of(feature_set: str, cib: Element) -> None:
    """Rename the cluster options in place, so that a Pacemaker with this feature set applies them.

    If an option is set under both names, the value under the current name is kept, because it is the effective one.
    """
    if compare_versions(feature_set, _RENAMED_IN) >= 0:
        return
    pairs = [(block, pair) for block in cib.iterfind("configuration/crm_config/*") for pair in block.iterfind("nvpair")]
    used = {pair.get("name") for _, pair in pairs}
    former = {option.name: option.older[0] for option in CLUSTER_OPTIONS if option.older and option.name in used}
    for block, pair in pairs:
        name = pair.get("name", "")
        if name in former:
            pair.set("name", former[name])
        elif name in former.values():
            block.remove(pair)
