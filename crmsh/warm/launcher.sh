#!/bin/sh
# Installed under a command's name. Runs the command through the adjacent script `pacekeeper`, using the interpreter
# that the installer wrote into that script's first line.
self=$0
[ -L "$self" ] && self=$(readlink -f "$self")
script=${self%/*}/pacekeeper
read -r line <"$script" || exit 127
case $line in
'#!'*/python*) exec "${line#??}" -I "$script" "${self##*/}" "$@" ;;
*) exec "$script" "${self##*/}" "$@" ;; # the installer wrote a wrapper for an interpreter with a long path
esac
