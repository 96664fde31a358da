# build.py fills this in. Source: RPM's manual, "Spec file format", "Trigger scriptlets" and "File triggers".

# Pack the files exactly as they were tested: do not strip, recompile or touch them.
%global __spec_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global source_date_epoch_from_changelog 0
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
%global _buildhost localhost
# Every rpm since 4.14 reads these formats, also in FIPS mode.
%global _binary_payload w3.gzdio
%global _binary_filedigest_algorithm 8

Name: pacekeeper
Version: @VERSION@
Release: @RELEASE@
Summary: High-availability cluster manager
# Pacekeeper itself is under Apache-2.0. The other licences are those of the bundled libraries.
License: Apache-2.0 AND BSD-3-Clause AND EPL-1.0 AND MIT AND MIT-0 AND PSF-2.0
Group: System Environment/Daemons
# The bundled libraries are private, and package names differ between distributions.
AutoReqProv: no
Requires: @DEPENDENCY@glibc >= @GLIBC@, (libgcc or libgcc_s1), (procps-ng or procps), (shadow-utils or shadow)
Requires(pre): coreutils
Requires(post): @DEPENDENCY@coreutils, grep, (shadow-utils or shadow), (policycoreutils if selinux-policy)
Requires(preun): @DEPENDENCY@coreutils, grep
Requires(postun): coreutils
Recommends: (fence-agents-all or fence-agents), (iproute or iproute2), logrotate, openssh-clients, resource-agents
Suggests: corosync >= 3.1, corosync-qdevice, sbd
@BUNDLED@
%description
Pacekeeper monitors the nodes of a cluster. When one fails, it fences that node
and fails over its virtual IP addresses, filesystems and services.

It replaces Heartbeat, or Corosync, Pacemaker, crmsh and resource
agents. It reads the same files, runs the same agents and provides the same
commands. It can be installed beside Pacemaker, crmsh and pcs, and can run on
Corosync, which cluster filesystems need.

Its Python dependencies are bundled unchanged. Their licences
are in the *.dist-info directories in /usr/lib/pacekeeper/packaged.
The dual-licensed grandalf is distributed under the Eclipse Public License 1.0.

%install
mkdir -p "%{buildroot}"
cp -a "%{laid_out}/." "%{buildroot}/"

%pre
set -e
@STEPS@
require_python
[ "$1" = 1 ] || require_supported_release

%post
set -e
@STEPS@
touch @DIVERSIONS@
add_version "$home/packaged/$version"
"$home/label" load
use_version
"$home/label"
[ "$1" = 1 ] || check_upgrade
restart_console_and_arbiter

%preun
set -e
@STEPS@
if [ "$1" = 0 ] && [ -e "$home/current" ]; then
    if [ -d /run/systemd/system ]; then
        systemctl stop heartbeat-arbiter.service pacekeeper-console.service
    fi
    leave
    "$home/label" unload
fi

%postun
set -e
@STEPS@
if [ "$1" = 0 ]; then
    rm -f @DIVERSIONS@
    disable_units
    remove_versions
fi

%triggerin -- selinux-policy-targeted
/usr/lib/pacekeeper/label load-if-missing

# Above 100000 a trigger comes before the other package's script, below it after that.
%filetriggerin -P 1000000 -- @SHARED@
/usr/lib/pacekeeper/beside-others before

%filetriggerin -P 1000 -- @SHARED@
/usr/lib/pacekeeper/beside-others arrived

%filetriggerun -P 1000000 -- @SHARED@
/usr/lib/pacekeeper/beside-others before

%filetriggerpostun -P 1000 -- @SHARED@
[ ! -x /usr/lib/pacekeeper/beside-others ] || /usr/lib/pacekeeper/beside-others gone

# An update removes no file, so the trigger above does not run after the old version's script.
%triggerpostun -- pacemaker, corosync
[ ! -x /usr/lib/pacekeeper/beside-others ] || /usr/lib/pacekeeper/beside-others gone

%files
%defattr(-,root,root,-)
@FILES@
