"""A stable merge sort for comparisons that are not always transitive.

Some of the scheduler's comparisons are cyclic for unusual inputs. The result then depends on the sorting algorithm, so
this module uses the same algorithm as Pacemaker.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence


def merge_sort[Item](items: Sequence[Item], compare: Callable[[Item, Item], int]) -> list[Item]:
    """Return the items sorted by `compare`. Equal items keep their original order."""
    if len(items) < 2:
        return list(items)
    middle = len(items) // 2
    left = merge_sort(items[:middle], compare)
    right = merge_sort(items[middle:], compare)
    merged: list[Item] = []
    left_at = right_at = 0
    while left_at < len(left) and right_at < len(right):
        if compare(left[left_at], right[right_at]) <= 0:
            merged.append(left[left_at])
            left_at += 1
        else:
            merged.append(right[right_at])
            right_at += 1
    merged.extend(left[left_at:])
    merged.extend(right[right_at:])
    return merged
