"""Shell scripts that open and close the cluster's ports in firewalld.

They are scripts so that they also run on other nodes, whichever version those nodes have.
"""

RECORD = "firewalld-opened"
"""The file in the configuration directory that lists each zone and service that `OPEN` enabled."""
NOT_INSTALLED = 66
_SELECT_TOOL = """\
running=; tool=firewall-offline-cmd
if systemctl -q is-active firewalld || firewall-cmd -q --state; then running=--permanent; tool=firewall-cmd; fi
"""
OPEN = f"""\
set -e
command -v firewall-cmd >/dev/null || exit {NOT_INSTALLED}
{_SELECT_TOOL}
record=$1; shift
zone=$($tool --get-default-zone)
for service; do
    # A reload discards runtime rules, so it is used only if firewalld has not loaded the service definition yet.
    [ -z "$running" ] || $tool -q --add-service="$service" || {{ $tool --reload; $tool --add-service="$service"; }}
    if ! $tool $running -q --query-service="$service"; then
        $tool $running --zone="$zone" --add-service="$service"
        mkdir -p -m 755 "${{record%/*}}"
        echo "$zone $service" >>"$record"
    fi
done
"""
"""Enables services in the default zone. The arguments are the path of `RECORD` and the service names."""
CLOSE_PERMANENT = f"""\
set -e
[ -e "$1" ] && command -v firewall-cmd >/dev/null || exit 0
{_SELECT_TOOL}
remove=--remove-service; [ -n "$running" ] || remove=--remove-service-from-zone
while read -r zone service; do
    if $tool $running -q --zone="$zone" --query-service="$service"; then
        $tool $running --zone="$zone" $remove="$service"
    fi
done <"$1"
"""
"""The part of `CLOSE` that changes only the permanent configuration, and therefore interrupts no traffic."""

CLOSE = f"""\
{CLOSE_PERMANENT}
[ -z "$running" ] || while read -r zone service; do $tool --zone="$zone" --remove-service="$service"; done <"$1"
rm "$1"
"""
"""Disables the services in `RECORD`, whose path is the argument. Services that were enabled manually remain."""
