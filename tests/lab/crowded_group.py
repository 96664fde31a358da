"""Overflow the send queue of a paused Corosync, and print whether all messages later arrive in order."""

# ruff: noqa: T201

import asyncio
import os
import signal
from pathlib import Path

from heartbeat.corosync import library_bindings
from heartbeat.corosync.connection_threads import GroupHandle, Owner

SAID = [number.to_bytes(4) * (64 * 1024 if number % 3 else 1) for number in range(400)]


async def main():
    came, refused, joined, send = [], [], asyncio.Event(), library_bindings.Group.send

    def counting(group, data):
        return send(group, data) or refused.append(data)

    library_bindings.Group.send = counting
    owner = Owner(asyncio.get_running_loop(), None, print)
    group = GroupHandle("crowded", owner, lambda _, data: came.append(data), lambda _: joined.set())
    group.begin()
    await joined.wait()
    corosync = int(Path("/run/corosync.pid").read_text())
    os.kill(corosync, signal.SIGSTOP)
    for data in SAID:
        group.send(data)
    while len(refused) < 3:  # noqa: ASYNC110 - the loop's turning is what is shown
        await asyncio.sleep(0.01)
    print("try again")
    os.kill(corosync, signal.SIGCONT)
    while len(came) < len(SAID):  # noqa: ASYNC110
        await asyncio.sleep(0.01)
    print("all in order" if came == SAID and not group.waiting_bytes else "mixed up")


asyncio.run(main())
