"""The version of a CIB: admin_epoch, epoch and num_updates, compared in this order."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from cib.values.attribute_names import (
    VERSION_ATTRIBUTES as VERSION_ATTRIBUTES,  # Re-exported.
)


class ConfigurationVersion(NamedTuple):
    """The `admin_epoch` and `epoch` of a CIB version. Status updates do not change them."""

    admin_epoch: int
    epoch: int

    @classmethod
    def parse(cls, text: str) -> ConfigurationVersion:
        """Read the first two components of a dotted version. Missing or non-numeric components are 0."""
        admin_epoch, epoch, *_ = *text.split("."), None
        return cls(_number(admin_epoch), _number(epoch))

    def __str__(self) -> str:
        return f"{self.admin_epoch}.{self.epoch}"


def has_gap(older: str, newer: str) -> bool:
    """Return whether two dotted versions are not consecutive, so that there may have been commits between them."""
    admin_epoch, epoch = ConfigurationVersion.parse(older)
    return ConfigurationVersion.parse(newer) != (admin_epoch, epoch + 1)


class CibVersion(NamedTuple):
    """A CIB version (`admin_epoch`, `epoch`, `num_updates`).

    A newer version compares greater. Source: Pacemaker Explained, "CIB properties".
    """

    admin_epoch: int
    epoch: int
    num_updates: int

    @classmethod
    def of(cls, attributes: Mapping[str, str]) -> CibVersion:
        """Read the version from the attributes of a `cib` element. Missing or non-numeric components are 0."""
        return cls(*(_number(attributes.get(name)) for name in VERSION_ATTRIBUTES))

    @property
    def configuration(self) -> ConfigurationVersion:
        """The CIB version without `num_updates`, which counts status changes."""
        return ConfigurationVersion(self.admin_epoch, self.epoch)

    def __str__(self) -> str:
        return f"{self.admin_epoch}.{self.epoch}.{self.num_updates}"


def _number(text: str | None) -> int:
    if text is None:
        return 0
    try:
        return max(0, int(text))
    except ValueError:
        return 0
