"""The effective value of each cluster option: the value configured under any of its names, or else the default."""

from __future__ import annotations

from collections.abc import Mapping

from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.values.scalars import boolean_or, interval_ms_or, is_true, leading_integer, milliseconds_to_seconds, score_or


class EffectiveOptions:
    """Typed access to cluster options. An unset or invalid option has its default value."""

    def __init__(self, values: Mapping[str, str]) -> None:
        self._values = values

    def text(self, name: str) -> str:
        """Return the option's unparsed value, or its default."""
        option = OPTION_BY_NAME[name]
        found = (self._values.get(each) for each in option.names)
        return next((value for value in found if value is not None), option.default)

    def is_set(self, name: str) -> bool:
        """Return whether the option is configured under any of its names."""
        return any(each in self._values for each in OPTION_BY_NAME[name].names)

    def flag(self, name: str) -> bool:
        """Return the value of a boolean option."""
        return boolean_or(self.text(name), is_true(OPTION_BY_NAME[name].default))

    def word(self, name: str) -> str:
        """Return the value of an enumerated option, in lower case."""
        option, value = OPTION_BY_NAME[name], self.text(name).lower()
        return value if value in option.words or value in option.old_words else option.default

    def milliseconds(self, name: str) -> int:
        """Return the value of a duration option in milliseconds."""
        return interval_ms_or(self.text(name), interval_ms_or(OPTION_BY_NAME[name].default))

    def seconds(self, name: str) -> int:
        """Return a duration in whole seconds, rounded as Pacemaker does."""
        return milliseconds_to_seconds(self.milliseconds(name))

    def duration(self, name: str) -> str:
        """Return a duration option as text, or its default if the value is invalid."""
        text = self.text(name)
        return text if interval_ms_or(text, -1) >= 0 else OPTION_BY_NAME[name].default

    def integer(self, name: str) -> int:
        """Return the value of an integer option. INFINITY has the same numeric value as in scores."""
        return score_or(self.text(name), leading_integer(OPTION_BY_NAME[name].default) or 0)

    def score(self, name: str) -> int:
        return score_or(self.text(name), score_or(OPTION_BY_NAME[name].default))
