"""The scheduler's worker process, which reads `pengine.wire` requests from stdin and writes replies to stdout.

It has no persistent state, so its parent may kill and restart it at any time.
"""

from __future__ import annotations

from ipc.startup_imports import startup_imports

with startup_imports(__name__):
    import os
    import sys

    from ipc import exit_codes
    from ipc.log.rotation import follow_rotation, reopen_output
    from ipc.transport.framing import READ_BYTES, FrameReader, FrameTooLarge, encode_frame
    from ipc.version import VERSION
    from pengine.gc_pause import paused_gc
    from pengine.local_timezone import local_zone
    from pengine.wire import WireError
    from pengine.worker import Worker


def main() -> int:
    """Serve requests until standard input is closed, and return the exit status."""
    if sys.argv[1:] == ["--version"]:
        sys.stdout.write(f"Pacekeeper {VERSION}\nscheduler: plain Python\n")
        return exit_codes.OK
    follow_rotation(lambda: reopen_output(worker=True))
    frames = FrameReader()
    worker = Worker(local_zone(os.environ.get("TZ")), as_run=True)
    while data := os.read(sys.stdin.fileno(), READ_BYTES):
        try:
            for payload in frames.feed(data):
                with paused_gc():
                    answer = worker.handle(payload)
                    if answer is not None:
                        _write(encode_frame(answer))
                    del answer
        except (WireError, FrameTooLarge) as error:
            sys.stderr.write(f"pengine: {error}\n")
            return exit_codes.PROTOCOL
        except BrokenPipeError:
            return exit_codes.OK
    return exit_codes.OK


def _write(data: bytes) -> None:
    view = memoryview(data)
    while view:
        view = view[os.write(sys.stdout.fileno(), view) :]


if __name__ == "__main__":
    sys.exit(main())
