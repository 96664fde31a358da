"""Units of systemd: what runs, in a process of its own, when the executor starts, stops or monitors one.

- `states`: what a unit's state means for an operation; decides, and reaches nothing
- `bus`: systemd itself, over the system bus
- `drop_in`: the file that leaves a unit to the cluster
- `init_script`: what a script says of a service of which systemd knows too little
- `operation`: the program
"""
