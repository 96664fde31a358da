"""Keep resources stopped, unmanaged or in maintenance when they leave the group, clone or bundle that set the state.

The state ends when the resource joins another parent, so a script can stop, delete and redefine a group.
The resource hierarchy is compared before and after a change, so all commands and the web console behave alike.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import cached_property
from typing import NamedTuple

from cib.tree.nvpairs import values_of
from cib.tree.xml import Element
from cib.values.scalars import is_true
from manage.common.suggested_fix import remedy
from manage.configuration.editing.attribute_precedence import has_rule
from manage.configuration.editing.editable_configuration import EditableConfiguration
from manage.configuration.editing.resource_hierarchy import Nesting
from manage.configuration.editing.temporary_marks import inherited_mark, is_inherited

_META = "meta_attributes"
_PAIRS = f"{_META}/nvpair"
_RESUME = {
    "target-role": ("crm resource start",),
    "is-managed": ("crm resource manage",),
    "maintenance": ("crm resource maintenance", "off"),
}
"""For each attribute, the `crm resource` command that resumes normal operation."""
_ROLES = {"stopped": "stopped", "unpromoted": "unpromoted", "slave": "unpromoted"}


class _Setting(NamedTuple):
    """The effective value of a meta attribute. `source` is the resource that sets it, or empty for a default."""

    source: str
    attribute: str
    value: str

    @property
    def state(self) -> str:
        """The restriction that the value imposes, or an empty string for normal operation."""
        if self.attribute == "target-role":
            return _ROLES.get(self.value.lower(), "")
        if self.attribute == "maintenance":
            return "in maintenance" if is_true(self.value) else ""
        return "" if self.value.lower() in ("", "default") or is_true(self.value) else "unmanaged"

    def __str__(self) -> str:
        return f"{self.attribute}={self.value} of {self.source}"


class InheritedState:
    """Preserves inherited operator state. Create it before a change, and call `preserve` afterwards."""

    def __init__(self, copy: EditableConfiguration, nesting: Callable[[], Nesting], *, may_add: bool = True) -> None:
        """`nesting` returns the current hierarchy. If `may_add` is false, lost state is only reported."""
        self._copy, self._nesting, self._may_add = copy, nesting, may_add
        self._before = self._after = before = nesting()
        self._former = {
            name: self._values(before[name]) for name in before if before.members(name) or before.containers(name)
        }
        self._copied = {pair for name in before for pair in before[name].iterfind(_PAIRS) if is_inherited(pair)}

    def preserve(self) -> list[str]:
        """Copy inherited state to the resources that would lose it, and return notices for the user."""
        before, after = self._before, self._nesting()
        self._after = after
        notices: list[str] = []
        for name in after:  # Parents come first, so a group that leaves a clone receives the state for its members.
            if name in before and before.containers(name) != after.containers(name):
                has_joined = after.has_new_parent(name, before)
                for attribute in _RESUME:
                    notices += self._end_copy(name, attribute) if has_joined else ()
                    notices += self._leave(name, attribute, has_joined=has_joined)
                    notices += self._join(name, attribute)
                notices += self._lost_rules(name)
        return notices

    def _end_copy(self, name: str, attribute: str) -> Iterator[str]:
        """Remove a value that an earlier change copied. A value that this change has written is the user's own."""
        parent = self._after.containers(name)[-1]
        for pair in self._after[name].findall(f"{_PAIRS}[@name='{attribute}']"):
            copied = _Setting(name, attribute, pair.get("value", ""))
            # A copy that overrides a restrictive default must stay, or the resource would stop.
            if pair in self._copied and (copied.state or self._new(parent, attribute).source):
                holder = next(pair.iterancestors())
                is_spare = len(holder) == 1 and holder.get("id") not in self._shared
                self._copy.document.remove(holder if is_spare else pair)
                yield f"{copied} came from a former parent and was removed: {name} now follows {parent}"

    def _leave(self, name: str, attribute: str, *, has_joined: bool) -> Iterator[str]:
        old, new = self._old(name, attribute), self._new(name, attribute)
        if old.source in ("", name, *self._after.containers(name)) or old.state == new.state:
            return
        if new.source and (not old.state or not self._is_unchanged(new)):
            return  # The new parent restricts the resource, or the same edit sets a value explicitly.
        if not self._may_add:
            if old.source in self._after and self._new(old.source, attribute) == old:
                yield f"{old} no longer applies to {name}"
            return
        if has_joined and old.state:
            yield f"{old} no longer applies to {name}"
            return
        self._set(self._after[name], attribute, old.value)
        text = f"{old} was copied to {name}"
        if old.state == "unpromoted":
            text += ". This value has an effect only inside a promotable clone"
        elif old.state:
            action, *arguments = _RESUME[attribute]
            command = remedy(action, name, *arguments)
            text += f", which stays {old.state} until it joins a group or clone, or until you run {command}"
        yield text

    def _join(self, name: str, attribute: str) -> Iterator[str]:
        """Report a new parent's restriction if the resource overrides it, or if the user may not expect it."""
        parents = self._after.containers(name)
        if not parents:
            return
        offered, new = self._new(parents[-1], attribute), self._new(name, attribute)
        if not offered.state or offered.source in ("", *self._before.containers(name)):
            return
        if new.state != offered.state:
            yield f"{new} overrides {offered}"
        elif new == offered and self._is_unchanged(offered) and self._old(name, attribute).state != new.state:
            yield f"{offered} now also applies to {name}"

    def _lost_rules(self, name: str) -> Iterator[str]:
        for parent in self._before.containers(name):
            if parent not in self._after.containers(name):
                for pair in self._before[parent].iterfind(f"{_META}[rule]/nvpair"):
                    if pair.get("name") in _RESUME:
                        yield f"{pair.get('name')} of {parent} depends on a rule and was not copied to {name}"

    def _old(self, name: str, attribute: str) -> _Setting:
        for source in (name, *reversed(self._before.containers(name))):
            if value := self._former.get(source, {}).get(attribute):
                return _Setting(source, attribute, value)
        return _Setting("", attribute, "")

    def _new(self, name: str, attribute: str) -> _Setting:
        for source in (name, *reversed(self._after.containers(name))):
            if value := self._values(self._after[source]).get(attribute):
                return _Setting(source, attribute, value)
        return _Setting("", attribute, self._defaults.get(attribute, ""))

    def _is_unchanged(self, setting: _Setting) -> bool:
        return self._old(setting.source, setting.attribute) == setting

    def _values(self, resource: Element) -> dict[str, str]:
        templates = self._copy.find_all(name) if (name := resource.get("template")) else []
        return values_of([resource, *templates], "meta_attributes")

    def _set(self, resource: Element, attribute: str, value: str) -> None:
        """Add a marked meta attribute to an unconditional set that no other resource shares."""
        copy = self._copy
        own = (each for each in resource.iterfind(f"{_META}[@id]") if each.get("id") not in self._shared)
        target = next((each for each in own if not has_rule(each)), None)
        if target is None:
            target = copy.document.add(resource, _META, {"id": copy.free_id(f"{resource.get('id')}-{_META}")})
        identifier = copy.free_id(f"{target.get('id')}{inherited_mark(value)}-{attribute}")
        copy.document.add(target, "nvpair", {"id": identifier, "name": attribute, "value": value})

    @cached_property
    def _defaults(self) -> dict[str, str]:
        return values_of(self._copy.root.iterchildren("rsc_defaults"), "meta_attributes")

    @cached_property
    def _shared(self) -> set[str | None]:
        return {each.get("id-ref") for each in self._copy.root.iter(_META)}
