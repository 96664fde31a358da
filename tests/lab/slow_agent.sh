#!/bin/sh
# A slow, promotable OCF agent that records each change of its state in the lab's journal.
# With the parameter `guest` set, it also runs the lab's Guest agent.

name=${OCF_RESOURCE_INSTANCE%:*}
state=/run/Slow-$name

journal() {
    read -r now _ </proc/uptime
    echo "$now $(uname -n) $name $1" >>"$OCF_RESKEY_lab/journal"
}

guest() {
    [ -z "$OCF_RESKEY_guest" ] || "${0%/*}/Guest" "$1" || exit
}

case "$1" in
meta-data)
    echo '<resource-agent name="Slow" version="1.0"><version>1.1</version><parameters>'
    for each in lab seconds guest python; do
        echo "<parameter name=\"$each\"><shortdesc lang=\"en\">$each</shortdesc><content type=\"string\"/></parameter>"
    done
    echo '</parameters><actions>'
    for each in start stop promote demote monitor notify meta-data; do
        echo "<action name=\"$each\" timeout=\"20s\"/>"
    done
    echo '</actions></resource-agent>'
    ;;
start)
    sleep "${OCF_RESKEY_seconds:-4}"
    guest start
    echo 0 >"$state"
    journal up
    ;;
promote)
    sleep "${OCF_RESKEY_seconds:-4}"
    echo 8 >"$state"
    journal promoted
    ;;
demote)
    journal demoted
    echo 0 >"$state"
    ;;
stop)
    journal down
    guest stop
    rm -f "$state"
    ;;
monitor)
    [ -e "$state" ] || exit 7
    read -r code <"$state"
    exit "$code"
    ;;
esac
exit 0
