"""Partial scheduling of clones that only need to stop their instances on unavailable nodes.

The run contains only those instances and any that are promoted in their place. They keep the numbers that a full run
would give them: an anonymous clone numbers its instances in the order in which the nodes' histories are read.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence


class PartialClone:
    """The instances of a clone that an incremental scheduler run must stop or promote. The other instances are skipped.

    `numbers` maps node indices to the numbers of the affected instances. `staying` lists the nodes that keep their
    instance, and `heirs` the nodes whose instance is to be promoted. `tasks` names the optional actions, such as
    `start`, that a full run would create for the skipped instances.
    """

    __slots__ = ("heirs", "numbers", "staying", "tasks")

    def __init__(
        self,
        leaving: Collection[int],
        staying: Collection[int],
        order: Sequence[int],
        heirs: Collection[int] = (),
        tasks: tuple[str, ...] = (),
    ) -> None:
        """Determine the instance numbers of the clone instances to stop or promote.

        `leaving` holds the indices of the nodes whose instance stops, and `staying` those whose instance keeps running.
        `order` is the sequence in which the scheduler reads the nodes' operation histories, which determines the
        numbering.
        """
        self.staying = staying
        self.heirs = heirs
        self.tasks = tasks
        there = [index for index in order if index in staying or index in leaving]
        self.numbers = {index: number for number, index in enumerate(there) if index in leaving or index in heirs}
