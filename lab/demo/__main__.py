"""The entry point of `./run demo`."""

import sys

from lab.demo.interrupts import Interrupts

if __name__ == "__main__":
    # Install the handlers first: the imports take almost a second and may swallow a KeyboardInterrupt.
    interrupts = Interrupts()
    from lab.demo.command import main

    sys.exit(main(interrupts))
