#!/bin/sh
# Installed under a command's name. Runs the command through the adjacent script `pacekeeper`, using the interpreter
# that the installer wrote into that script's first line.
self=$0
[ -L "$self" ] && self=$(readlink -f "$self")
script=${self%/*}/pacekeeper
read -r line <"$script" || exit 127
case $line in
'#!/'*/python*) ;;
*) exec "$script" "${self##*/}" "$@" ;; # the installer wrote a wrapper for an interpreter with a long path
esac
# pipx adds an option after the interpreter, and pip leaves spaces in its directory unquoted.
python=${line#??} name=${line##*/}
python=${python%/*}/${name%% *}
[ -e "$python" ] && exec "$python" -I "$script" "${self##*/}" "$@"
echo "${self##*/}: the Python interpreter $python no longer exists.
To reinstall Pacekeeper, see 'Upgrading the distribution' in ${self%/*}/../share/pacekeeper/manual/installation.md" >&2
exit 127
