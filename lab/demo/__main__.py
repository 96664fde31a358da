"""`./run demo`: see lab.demo."""

import sys

from lab.demo.interrupts import Interrupts

if __name__ == "__main__":
    interrupts = Interrupts()  # first: the imports take most of a second, and one of them may swallow a Ctrl-C
    from lab.demo.command import main

    sys.exit(main(interrupts))
