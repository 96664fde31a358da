"""Configuration fragments for simulated bundles and promotable clones."""

from cib.values.attribute_names import promotion_score_name

CLONED, BUNDLED = "store", "pg"
"""The primitives in the promotable clone and in the bundle."""
PROMOTABLE = (CLONED, BUNDLED)


def meta(name: str, values: dict[str, object]) -> str:
    """Return the meta attributes of a resource."""
    pairs = "".join(f'<nvpair id="{name}-{key}" name="{key}" value="{value}"/>' for key, value in values.items())
    return f'<meta_attributes id="{name}-meta">{pairs}</meta_attributes>'


def scores(node: str) -> str:
    """Return the promotion score attributes that allow a node to run a promoted instance."""
    pairs = (f'<nvpair id="{node}-{name}" name="{promotion_score_name(name)}" value="10"/>' for name in PROMOTABLE)
    return f'<instance_attributes id="nodes-{node}">{"".join(pairs)}</instance_attributes>'
