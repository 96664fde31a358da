"""Temporarily replaces functions of the product with defective ones.

The original must exist, and the replacement must accept the same calls. A defect that never runs, or that only raises
TypeError, would prove nothing.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from inspect import Parameter, signature

Wrong = Callable[..., object]


class NothingToReplace(Exception):
    """Raised if the function to replace no longer exists or has a different signature."""


@contextmanager
def replaced(*replacements: tuple[object, str, Wrong]) -> Iterator[None]:
    """Apply (owner, name, replacement) patches within the context. Raises `NothingToReplace` before applying any."""
    originals = [(owner, name, _replaceable(owner, name, wrong)) for owner, name, wrong in replacements]
    for owner, name, wrong in replacements:
        setattr(owner, name, wrong)
    try:
        yield
    finally:
        for owner, name, original in originals:
            setattr(owner, name, original)


def _replaceable(owner: object, name: str, wrong: Wrong) -> object:
    """Return the original function, after checking that `wrong` accepts its shortest and longest calls."""
    original = vars(owner).get(name)
    if not callable(original):
        raise NothingToReplace(f"{owner} does not define the function {name}")
    parameters = signature(original).parameters.values()
    needed = [one for one in parameters if one.default is Parameter.empty]
    try:
        for call in (needed, parameters):
            by_name = {one.name: None for one in call if one.kind is Parameter.KEYWORD_ONLY}
            signature(wrong).bind(*[None for one in call if one.kind is not Parameter.KEYWORD_ONLY], **by_name)
    except TypeError as error:
        raise NothingToReplace(f"{name} of {owner} has a different signature: {error}") from error
    return original
