home=/usr/lib/pacekeeper
version=@FOLDER@

# Running daemons and tools keep the version that they started with. Each version has its own directory of hard links to
# the package's files in $1, so an update can replace those files at any time.
add_version() {
    mkdir -p "$home/versions/$version"
    cp -alf "$1/." "$home/versions/$version/"
}

# Fails before any file is replaced, because the next start of a daemon would use the new version.
require_supported_release() {
    installed=$(readlink "$home/current") || return 0
    case $installed in
    versions/0.* | versions/1.[01].*)
        echo "Pacekeeper ${installed#versions/} cannot be upgraded to $version directly. Nothing was changed." >&2
        echo "Install 1.2 on all machines first, and restart the cluster software with it." >&2
        return 1
        ;;
    esac
}

# The package manager installs an interpreter in /usr/bin as a dependency, possibly after this check.
require_python() {
    python='@INTERPRETER@'
    if [ "${python%/*}" != /usr/bin ] && [ ! -x "$python" ]; then
        echo "Pacekeeper $version was built for $python, which this machine does not have. Nothing was changed." >&2
        echo "Install Python at that path, or build the package with PYTHON set to this machine's interpreter." >&2
        return 1
    fi
}

# Nothing is started or enabled.
use_version() {
    previous=$(readlink "$home/current") || true
    ln -sfn "versions/$version" "$home/.current"
    mv -fT "$home/.current" "$home/current"
    "$home/current/bin/pacekeeper" install
}

# The console and the arbiter run no resources, so an upgrade restarts them if they run.
restart_console_and_arbiter() {
    if [ -n "$previous" ] && [ "$previous" != "versions/$version" ] && [ -d /run/systemd/system ]; then
        for unit in pacekeeper-console.service heartbeat-arbiter.service; do
            systemctl try-restart "$unit" || echo "WARNING: $unit did not restart. Run 'systemctl status $unit'." >&2
        done
    fi
}

# Prints the upgrade check of a running node. It cannot fail or block the installation: SIGKILL also ends timeout(1)
# itself, and a process that hangs in the kernel holds only a file, not the package manager's pipes.
check_upgrade() {
    report=$(mktemp) || return 0
    status=0
    timeout -s KILL 60 "$home/current/bin/pacekeeper" upgrade-check </dev/null >"$report" 2>&1 || status=$?
    case $status in
    102) advice= ;; # The node is not running.
    0) advice="The node runs its previous version until you restart it. See 'crm help manual upgrade'." ;;
    1) advice="WARNING: Do not restart this node until 'pacekeeper upgrade-check' succeeds." ;;
    *) advice="WARNING: The check did not finish. Run 'pacekeeper upgrade-check' before you restart this node." ;;
    esac
    [ -z "$advice" ] || { echo "Pacekeeper upgrade check:" && cat "$report" && echo "$advice"; } || true
    rm -f "$report" || true
}

# If the node cannot shut down cleanly, this fails and the package stays installed.
leave() {
    "$home/current/bin/heartbeat" stop
    "$home/current/bin/pacekeeper" uninstall
    # firewalld does not load a configuration that names a service which it does not know.
    for service in /usr/lib/firewalld/services/pacekeeper*.xml; do
        name=$(basename "$service" .xml)
        if grep -rqsE "(name|service)=[\"']$name[\"']" /etc/firewalld && [ ! -e "/etc/firewalld/services/$name.xml" ]; then
            mkdir -p /etc/firewalld/services
            cp "$service" /etc/firewalld/services/
            echo "firewalld still has the service $name open: it stays as /etc/firewalld/services/$name.xml" >&2
        fi
    done
}

remove_versions() {
    rm -rf "$home/versions" "$home/current"
    rmdir "$home" 2>/dev/null || true
    if [ -d /run/systemd/system ]; then
        systemctl daemon-reload
    fi
}

disable_units() {
    rm -f /etc/systemd/system/*.wants/heartbeat-arbiter.service /etc/systemd/system/*.wants/pacekeeper-console.service \
        /etc/systemd/system/*.wants/pacekeeper-remoted.service
    # A classic Heartbeat's unit has the same name: its link stays.
    for link in /etc/systemd/system/*.wants/heartbeat.service; do
        if [ "$(readlink "$link")" = /etc/systemd/system/heartbeat.service ] && [ ! -e "$link" ]; then
            rm -f "$link"
        fi
    done
}
