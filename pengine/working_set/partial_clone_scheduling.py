"""Partial scheduling of clones that only need to stop their instances on unavailable nodes.

The run contains only those instances and any that are promoted in their place. They keep the numbers that a full run
would give them: an anonymous clone numbers its instances in the order in which the nodes' histories are read.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence


class PartialClone:
    """The instances to stop or promote in a clone whose other instances an incremental scheduler run skips.

    `numbers` gives their instance numbers by node index. `staying` lists the nodes that keep an instance, and `heirs`
    lists those of them whose instance is to be promoted. `tasks` are the tasks for which the skipped instances would
    have optional actions.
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

        `leaving` and `staying` are the indices of the nodes that lose and keep an instance. Instances are numbered by
        `order`, the order in which the nodes' histories are read.
        """
        self.staying = staying
        self.heirs = heirs
        self.tasks = tasks
        there = [index for index in order if index in staying or index in leaving]
        self.numbers = {index: number for number, index in enumerate(there) if index in leaving or index in heirs}
