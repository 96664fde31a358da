"""The problems, removals and predicted effects of a change. Each is computed once, when it is first needed."""

from __future__ import annotations

from collections.abc import Iterable
from functools import cached_property
from typing import TYPE_CHECKING

from cib.errors import CibError
from cib.tree.xml import Element, to_line
from ipc.lazy_import import on_demand
from ipc.status_notices import Topic
from manage.cib_backend import Backend, BackendError
from manage.common.error_conversion import client_errors_as
from manage.configuration.change.caused_fencing import fencing_errors, may_cause_fencing, missing_node_errors
from manage.configuration.change.instance_layout import may_remove_instances
from manage.configuration.editing.working_copy import WorkingCopy

if TYPE_CHECKING:
    from cib.values.validation_reports import Report
    from manage.configuration.change import (
        connection_prerequisites,
        mistyped_settings,
        removals,
        stopping,
        ticket_risks,
    )
    from manage.configuration.change.removals import Removals
    from manage.configuration.checks import bmc_ownership_check, precommit_checks
    from manage.configuration.checks.precommit_checks import CheckPolicy
    from manage.state.command_outcomes import prediction
    from manage.state.command_outcomes.prediction import PredictedEffects
    from manage.state.simulation.cluster_plan import ClusterPlan
else:
    bmc_ownership_check = on_demand("manage.configuration.checks.bmc_ownership_check")
    connection_prerequisites = on_demand("manage.configuration.change.connection_prerequisites")
    mistyped_settings = on_demand("manage.configuration.change.mistyped_settings")
    precommit_checks = on_demand("manage.configuration.checks.precommit_checks")
    prediction = on_demand("manage.state.command_outcomes.prediction")
    removals = on_demand("manage.configuration.change.removals")
    stopping = on_demand("manage.configuration.change.stopping")
    ticket_risks = on_demand("manage.configuration.change.ticket_risks")


class Review:
    """The verdict on a change, which is the same for every interface.

    The base of `change` is the current CIB, with its status. A caller that already has the plan of that CIB passes it
    as `plan`. Without `checks`, the only problems are a BMC that would fence the wrong node, and `hazards`.
    If `backend` is a complete copy of a running cluster's CIB, pass the `topics` of the DC's status notices.
    """

    def __init__(
        self,
        change: WorkingCopy,
        backend: Backend,
        checks: CheckPolicy | None = None,
        plan: ClusterPlan | None = None,
        *,
        topics: Iterable[Topic] | None = None,
    ) -> None:
        self.change = change
        self._backend = backend
        self._checks = checks
        self._plan = plan
        self._known_topics = topics

    @cached_property
    def problems(self) -> list[Report]:
        """The errors and warnings that the change introduces. Earlier errors are repeated as warnings."""
        return [*self._configuration_problems(), *self.hazards]

    @cached_property
    def hazards(self) -> list[Report]:
        """An error for each node that the change would get fenced, and for each way to run a resource twice.

        A CIB that ACLs filter allows no prediction.
        """
        before, after = self.change.base, self.change.cib
        if not (self._backend.live or self._known_topics is not None):
            return []
        may_fence, has_tickets = may_cause_fencing(before, after), _has_tickets(before) or _has_tickets(after)
        if not (may_fence or has_tickets) or self._backend.is_filtered() or (effects := self.effects) is None:
            return []
        found = []
        if may_fence:
            found += fencing_errors(before, after, effects, self._topics)
            found += missing_node_errors(before, after, effects)
            found += connection_prerequisites.prerequisite_errors(before, after, effects)
        if has_tickets:
            found += ticket_risks.expiry_errors(self.change, effects)
            found += ticket_risks.overlap_errors(self.change, effects)
        return found

    def _topics(self) -> Iterable[Topic]:
        if self._known_topics is not None:
            return self._known_topics
        with client_errors_as(BackendError):
            return self._backend.client().state().topics

    def _configuration_problems(self) -> list[Report]:
        if self._checks is None:
            before, after = self.change.base, self.change.cib
            if _possible_fence_devices(before) == _possible_fence_devices(after):
                return []
            return bmc_ownership_check.new_ownership_errors(before, after)
        found = precommit_checks.check_change(self.change, self._backend, self._checks, lambda: self.interrupts_service)
        found = mistyped_settings.with_typing_errors(found, self.change.base, self.change.cib, self._checks.overridden)
        is_cluster = self._backend.live or self._checks.as_live or self._checks.agent_source is not None
        if is_cluster and self._left_running:
            found += removals.check_postponed_stops(self._left_running, self.change)
        if is_cluster and may_remove_instances(self.change.base, self.change.cib):
            found += removals.check_removed_filesystems(self.change)
        return found

    @property
    def errors(self) -> list[Report]:
        """The problems that prevent the commit unless it is forced."""
        return [each for each in self.problems if each.severity == "error"]

    @property
    def can_be_forced(self) -> bool:
        """Whether the user may override the errors."""
        return not self.errors or precommit_checks.can_be_overridden(self.errors)

    @cached_property
    def removals(self) -> Removals | None:
        """The active resources that the change removes, or None if there are none."""
        if not may_remove_instances(self.change.base, self.change.cib):
            return None
        found = removals.removals_of(self.change)
        return found if found.names else None

    @property
    def unconfirmed_removals(self) -> list[str]:
        """The active resources that the change removes, except those that the user deleted with force."""
        return [name for name in self._removed if name not in self.change.confirmed_removals]

    @cached_property
    def to_stop(self) -> list[str]:
        """The resources that are stopped under the old configuration, before the change is written.

        A resource is omitted if the new configuration tells the cluster to leave it running, as maintenance mode does.
        """
        running = [*self.removals.running, *self.removals.released] if self.removals else []
        if self._checks is not None and self._checks.stops_all_removed:
            return running
        if running and removals.loses_ability_to_stop(self.change):
            return running
        return [name for name in running if name not in self._left_by_commit]

    @cached_property
    def stop(self) -> WorkingCopy:
        """The change that stops the resources in `to_stop`."""
        released = [name for name in self.to_stop if self.removals and name in self.removals.released]
        return stopping.with_stopped(
            self.change.base, self.to_stop, stopping.with_removed_parents(self.change, released)
        )

    @cached_property
    def effects(self) -> PredictedEffects | None:
        """The cluster's predicted reaction, or None if the scheduler cannot use the configuration."""
        if not self.to_stop:
            return self._effects_of_commit
        return self._predict(self.stop.cib, self.change.cib)

    @property
    def is_predicted(self) -> bool:
        """Whether a check or an interface has used `effects`."""
        return "effects" in vars(self)

    @property
    def interrupts_service(self) -> bool:
        return self.effects is not None and bool(self.effects.interruptions)

    @property
    def removal_summary(self) -> str:
        """A message about the fate of the active resources that the change removes. Empty if there are none."""
        stopped = [name for name in self._removed if name not in self._left_running]
        outcome = "" if self.effects is None else f": the cluster will stop {'it' if len(stopped) == 1 else 'them'}"
        parts = [removals.describe_removed(stopped) + outcome] if stopped else []
        return "; ".join(filter(None, [*parts, self.left_running_warning]))

    @property
    def left_running_warning(self) -> str:
        """A message about the removed resources that the cluster will not stop. Empty if there are none."""
        if not self._left_running or self.effects is None:
            return ""
        return removals.describe_left_running(self._left_running, self.effects.after)

    @property
    def _removed(self) -> list[str]:
        return self.removals.names if self.removals else []

    @property
    def _left_running(self) -> list[str]:
        return [name for name in self._left_by_commit if name not in self.to_stop]

    @cached_property
    def _left_by_commit(self) -> list[str]:
        """The removed resources that would keep running after a commit without a stop."""
        if not self._removed or self._effects_of_commit is None:
            return []
        return removals.left_running(self._removed, self.change, self._effects_of_commit.changed.steps)

    @cached_property
    def _effects_of_commit(self) -> PredictedEffects | None:
        return self._predict(self.change.cib)

    def _predict(self, *stages: Element) -> PredictedEffects | None:
        effects = prediction.PredictedEffects(self._plan or self.change.base, *stages)
        self._plan = effects.unchanged
        try:
            effects.changed.next_steps  # noqa: B018 - raises CibError for an unusable configuration
        except CibError:
            return None
        return effects


def _has_tickets(cib: Element) -> bool:
    return cib.find("configuration/constraints/rsc_ticket") is not None


def _possible_fence_devices(cib: Element) -> list[str]:
    """Return the XML of the top-level resources that may contain a fence device."""
    path = "configuration/resources/*[descendant-or-self::*[@class = 'stonith' or @template]]"
    return [to_line(each) for each in cib.xpath(path)]
