"""The cases of test_agent_stops.py and test_agent_lost_state.py. Every shipped agent needs one in CASES and SERVICES.

Parameters are written as shell words. All paths are private to the test's mount namespace.
"""

from typing import NamedTuple


class Case(NamedTuple):
    valid: str
    """Parameters of a resource that does not conflict with the machine."""
    conflicting: tuple[str, ...]
    """Changes to `valid` that make the resource name something that belongs to the machine."""
    setup: str = ""
    """Shell commands that create the machine's objects, in addition to MACHINE."""
    needs: str = "sh"
    """A program that must be installed."""


MOCK_CRM_NODE = """echo '{"view": 1, "is_quorate": true, "accepts_changes": true, "has_fencing": true,
    "nodes": {"here": {"is_present": true, "has_joined": true, "is_down": false}}}'"""
MACHINE = """
mount -t tmpfs run /run; mount -t tmpfs bin /usr/local/sbin; mount -t sysfs sysfs /sys; mount -t tmpfs fs /proc/fs
for place in /var/log/nginx /var/lib/nginx /var/lib/nfs; do [ ! -d $place ] || mount -t tmpfs private $place; done
mkdir /run/upper /run/work; mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work etc /etc
mkdir -p /run/lock /run/own/directory /run/data /etc/ha.d /etc/network /etc/corosync; : >/etc/fstab
echo precious >/run/own/file; mknod /run/own/device c 1 5; mkfifo /run/own/fifo
echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad; ip link set lo up
for n in 0 1 2; do
    ip link add eth$n address 02:00:00:00:00:0$n type veth peer name peer$n
    ip link set peer$n addrgenmode none up; ip link set eth$n up
    until ip address show eth$n | grep -q fe80; do sleep 0.02; done
done
ip address add 192.0.2.1/24 dev eth0; ip address add fd00::1/64 dev eth0; ip route add default via 192.0.2.254
daemon() {
    cp /bin/sleep /run/$1; /run/$1 1000 >/dev/null 2>&1 &
    until [ /proc/$!/exe -ef /run/$1 ]; do sleep 0.01; done; echo $! >/run/own/$1.pid
}
script() { printf '#!/bin/sh\\n%s\\n' "$2" >/usr/local/sbin/$1; chmod +x /usr/local/sbin/$1; }
daemon sshd
"""

_ADDRESSES = """
echo 'bcast eth0' >/etc/ha.d/ha.cf
echo '    ring0_addr: fd00::1' >/etc/corosync/corosync.conf
ip address add 192.0.2.2/24 dev eth0
printf 'auto eth0:1\\niface eth0:1 inet static\\n address 192.0.2.2/24\\n' >/etc/network/interfaces
ip address add 192.0.2.3/24 dev eth0 valid_lft 9000 preferred_lft 9000
ip address add 198.51.100.1/24 dev eth1; ip address add fd01::1/64 dev eth1; ip address add fd01::2/64 dev eth1
"""
_MOUNTS = """
mkdir /run/home /run/tree; truncate -s 8M /run/disk; mkfs.ext4 -q /run/disk; mount -o loop /run/disk /run/home
echo '/run/disk /run/home ext4 loop 0 0' >/etc/fstab; ln -s /sys /run/link
mount -t tmpfs --make-shared tree /run/tree; mkdir /run/tree/below; mount -t tmpfs below /run/tree/below
cd /run/home; daemon editor
"""
_ROUTES = """
ip route add 10.5.0.0/16 via 192.0.2.254 proto static; ip route add fd05::/64 dev eth0
ip rule add from 192.0.2.1 table 7 preference 100
"""
_APACHE = """
for n in 1 2; do cat >/run/site$n.conf <<END
ServerName localhost
Listen 127.0.0.1:808$n
ErrorLog /run/error.log
DocumentRoot /run/own
PidFile /run/site$n.pid
LoadModule mpm_prefork_module /usr/lib/apache2/modules/mod_mpm_prefork.so
LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
END
done
apache2 -f /run/site2.conf
"""
_NGINX = """
for n in 1 2; do
    echo "error_log /run/error.log;" >/run/site$n.conf
    printf "pid /run/site$n.pid;\\nevents {}\\nhttp { server {\\nlisten 127.0.0.1:808$n;\\n} }\\n" >>/run/site$n.conf
done
cp /run/site2.conf /etc/nginx/nginx.conf; nginx >/dev/null 2>&1
"""
_SHARED_PID_FILE = "until [ -s /run/site2.pid ]; do sleep 0.02; done; sed s/8082/8083/ /run/site2.conf >/run/copy.conf"
_NFS = "cd /var/lib/nfs; mkdir sm sm.bak; touch etab rmtab; cd /\n"
_EXPORTS = "mkdir /run/home; echo '/run/home 192.0.2.0/24(ro,fsid=1,no_subtree_check)' >/etc/exports; exportfs -a"
_MOCK_NFS_SERVER = """
mkdir -p /run/systemd/system /proc/fs/nfsd; echo 0 >/run/own/threads; ln -s /run/own/threads /proc/fs/nfsd/threads
mkdir /run/nfs; mount --bind /var/lib/nfs /run/nfs; echo '/run/nfs /var/lib/nfs none bind 0 0' >/etc/fstab
script rpc.nfsd 'echo $1 >/run/own/threads'; script sm-notify true
script systemctl 'case $1 in start) rpc.nfsd 8;; stop) rpc.nfsd 0;;
    show) for unit; do grep -q 8 /run/own/threads && echo active || echo inactive; done;; esac'
"""
_MOCK_DLM = """
mount -t tmpfs kernel /sys/kernel; mkdir /sys/kernel/dlm /sys/kernel/config; mount -t tmpfs config /sys/kernel/config
mkdir -p /sys/kernel/config/dlm/cluster/comms/1; script dlm_tool true; cp /bin/sleep /run/dlm_controld
script dlm_controld '/run/dlm_controld 1000 >/dev/null 2>&1 &
    until [ /proc/$!/exe -ef /run/dlm_controld ]; do sleep 0.01; done'
"""
_POSTGRESQL = """
mount -t tmpfs databases /var/lib/postgresql; mount -t tmpfs shared /dev/shm
mount -t tmpfs logs /var/log/postgresql
"""


def _state_files(parameter: str) -> tuple[str, ...]:
    return tuple(f"{parameter}=/run/own/{name}" for name in ("file", "device", "directory", "sshd.pid"))


CASES = {
    "Dummy": Case("state=/run/own/new", _state_files("state")),
    "Stateful": Case("state=/run/own/new", _state_files("state")),
    **{name: Case("state=/run/own/new", _state_files("state")) for name in ("HealthCPU", "HealthIOWait", "attribute")},
    "HealthSMART": Case("state=/run/own/new smartctl=/bin/true", _state_files("state")),
    "SysInfo": Case("pidfile=/run/own/new", _state_files("pidfile")),
    "ifspeed": Case("state=/run/own/new iface=eth0", _state_files("state")),
    "ClusterMon": Case("htmlfile=/run/page.html", _state_files("pidfile"), "daemon crm_mon"),
    "ping": Case("pidfile=/run/own/new host_list=127.0.0.1", _state_files("pidfile")),
    "postgresql": Case(
        "pgdata=/var/lib/postgresql/db replication_password=secret initial_primary=here CRM_meta_on_node=here",
        ("pgdata=/run/own", "pgdata=/run/own/file", "pgdata=/run/stale"),
        _POSTGRESQL + "mkdir /run/stale; cp /run/own/sshd.pid /run/stale/postmaster.pid",
        "pg_ctlcluster",
    ),
    "IPaddr2": Case(
        "ip=192.0.2.9 nic=eth0 cidr_netmask=24 arp_count=1",
        (
            "ip=192.0.2.1",
            "ip=192.0.2.1 cidr_netmask=32",
            "ip=192.0.2.2",
            "ip=192.0.2.3",
            "ip=fd00::1%eth0 cidr_netmask=64",
            "ip=fe80::ff:fe00:0 cidr_netmask=64",
            "ip=127.0.0.1 nic=lo cidr_netmask=8",
            "ip=198.51.100.1 nic=eth1 cidr_netmask=32",
            "ip=198.51.100.1 nic=eth1 cidr_netmask=bad",
            "ip=198.51.100.1 nic=",
            "ip=fd01::1 nic=eth1 cidr_netmask=128",
            "network_namespace=missing",
        ),
        _ADDRESSES,
    ),
    "Filesystem": Case(
        "device=tmpfs directory=/run/data fstype=tmpfs",
        (
            "directory=/run",
            "directory=/sys device=sysfs fstype=sysfs",
            "directory=/run/link device=sysfs fstype=sysfs",
            "directory=/run/home device=/run/misspelled fstype=ext4",
            "directory=/run/home device=",
            "device=/run/disk fstype=ext4 options=loop",
            "device=/run/tree fstype=none options=rbind",
        ),
        _MOUNTS,
        "mkfs.ext4",
    ),
    "routing": Case(
        "routes='10.1.0.0/16 via 192.0.2.254' rules='from 192.0.2.9 table 8 preference 9'",
        (
            "routes='default via 192.0.2.254; fd05::/64 dev eth0'",
            "routes='10.5.0.0/16 via 192.0.2.254 proto static'",
            "routes='10.5.0.0/16 proto static'",
            "rules='from 192.0.2.1 table 7 preference 100'",
            "rules='table 7 preference 100'",
            "routes=bad rules='preference 32766'",
        ),
        _ROUTES,
    ),
    "vmac": Case(
        "nic=eth0 name=vrrp.7 mac=00:00:5e:00:01:07 check=false",
        ("name=eth1 mac=02:00:00:00:00:01", "name=own mac=02:00:00:00:00:09", "name=lo mac=00:00:00:00:00:00"),
        "ip link add link eth1 name own address 02:00:00:00:00:09 type macvlan; ip link set own addrgenmode none up",
    ),
    "anything": Case(
        "binfile=/bin/sleep cmdline_options=1000 pidfile=/run/own/new", (*_state_files("pidfile"), "binfile=/run/sshd")
    ),
    "apache": Case("configfile=/run/site1.conf", ("configfile=/run/copy.conf",), _APACHE + _SHARED_PID_FILE, "apache2"),
    "nginx": Case("configfile=/run/site1.conf", ("configfile=/run/copy.conf",), _NGINX + _SHARED_PID_FILE, "nginx"),
    "controld": Case("allow_stonith_disabled=true", ("daemon=sshd", "daemon=/run/sshd args=0"), _MOCK_DLM),
    "exportfs": Case(
        "directory=/run/data clientspec=192.0.2.0/24 fsid=7",
        ("directory=/run/home", "directory=/run/home fsid=", "directory='/run/data /run/home'"),
        _NFS + _EXPORTS,
        "exportfs",
    ),
    "nfsserver": Case(
        "nfs_shared_infodir=/run/data",
        ("nfs_shared_infodir=/run/own/file", "nfs_shared_infodir=relative"),
        _NFS + _MOCK_NFS_SERVER,
        "exportfs",
    ),
    "nfsnotify": Case("", ("source_host=192.0.2.1",), _NFS + "script sm-notify true; daemon sm-notify", "exportfs"),
    "ipvs": Case("config=/run/own/file program=/run/keepalived", ("program=/run/sshd",), "daemon keepalived"),
    "track": Case(
        "name=up interface=eth0", ("interface=eth1", "interface= process=sshd", "interface= file=/run/own/file")
    ),
    "remote": Case("server=192.0.2.9", ("server=192.0.2.1",)),
}


class Service(NamedTuple):
    """A variant of an agent's `Case`, with a way to observe the service without the agent."""

    active: str
    """A shell condition that is true while any part of the service exists."""
    changes: str = ""
    """Changes to `Case.valid`."""
    setup: str = ""
    """Shell commands in addition to `Case.setup`."""
    other: str = ""
    """Further changes for a second, similar resource, if there can be one."""
    probe: int = 0
    """The result of a probe after the files were deleted. It is 7 only if nothing runs between monitors."""


def _runs(pattern: str) -> str:
    return f"pgrep -f '^{pattern}'"


_PROGRAMS = """
script family 'sleep 7001 & exec sleep 7002'
script titled 'exec perl -e "\\$0 = q(titled) x 200; fork; sleep 1000"'
script switching 'exec su -s /bin/sh -c "exec sleep 7003" nobody'
"""
_MOCK_KEEPALIVED = """
cat >/mnt/keepalived <<'END'
#!/usr/bin/perl
exit if $ARGV[0] eq "--help";
my $option = fork ? "--pid" : "--checkers_pid";
/^$option=(.*)/ and open(FILE, ">", $1) and print(FILE "$$\\n") and close(FILE) for @ARGV;
sleep 1000;
END
chmod +x /mnt/keepalived
"""
"""Stands in for keepalived, which exits if the kernel has no IPVS."""
_MOCK_SMARTCTL = "script smartctl 'echo SMART overall-health self-assessment test result: PASSED'"
_LOCK_HOLDER = """
rm /usr/local/sbin/sm-notify
printf '0100007f 000186b5 00000003 00000010 %032d 192.0.2.77 server\\n' 0 >/var/lib/nfs/sm.bak/192.0.2.77
"""
_NFS_SERVER_OUTSIDE_RUN = """
mv /run/own/threads /mnt; ln -s /mnt/threads /run/own/threads; mount -t tmpfs shared /run/data
sed -i '1a [ $1 != daemon-reload ] || [ ! -e /run/filler ] || exit 1' /usr/local/sbin/systemctl
"""
"""Keeps the mock server working while /run is full. Like systemd, the mock then refuses to reload."""
_VARIOUS_ROUTES = (
    "routes='default via 192.0.2.253; blackhole 10.2.0.0/16 table 9; append 10.3.0.0/16 dev eth0 metric 5 mtu 1400;"
    "10.4.0.0/16 nexthop via 192.0.2.2 nexthop via 192.0.2.3; inet6 default dev eth0; fd07::/64 via fd00::2;"
    "local 10.6.0.1 dev lo; to 10.7.0.0/16 src 192.0.2.1 via 192.0.2.2 dev eth0' rules="
)
_VARIOUS_RULES = (
    "routes= rules='inet6 fwmark 1 table 8 priority 9; not to 10.0.0.0/8 ipproto tcp dport 80 table 8 pref 10'"
)
_HAS_ROUTES = "for f in -4 -6; do ip $f route show table all; ip $f rule; done | grep -E 'proto (18|keepalived)'"
_DATABASE = "cd /; runuser -u postgres -- $(ls /usr/lib/postgresql/*/bin/initdb | tail -1) -N /var/lib/postgresql/db"
_STATE_ONLY = ("Dummy", "Stateful", "HealthCPU", "HealthIOWait", "SysInfo")
_WEB_SERVER = Service(
    "ss -ltn | grep :8081",
    setup="sed 's/8081/8084/; s/site1/site4/' /run/site1.conf >/run/site4.conf",
    other="configfile=/run/site4.conf",
)

SERVICES: dict[str, tuple[Service, ...]] = {
    **{name: (Service("test -e /run/own/new", probe=7),) for name in _STATE_ONLY},
    "HealthSMART": (Service("test -e /run/own/new", "smartctl=/usr/local/sbin/smartctl", _MOCK_SMARTCTL, probe=7),),
    "attribute": (Service("grep -x 1 /mnt/attribute-opa-tested", other="state=/run/other", probe=1),),
    **{
        name: (Service("test -e /mnt/attribute-measured", "name=measured", probe=7),)
        for name in ("ping", "ifspeed", "track")
    },
    "ClusterMon": (
        Service(
            _runs("[^ ]*python.*output-to=/mnt/page"),
            "htmlfile=/mnt/page.html pidfile=/run/own/new",
            other="htmlfile=/mnt/other.html pidfile=",
        ),
    ),
    "IPaddr2": (
        Service("ip address | grep 192.0.2.9/", other="ip=192.0.2.10"),
        Service("ip address | grep 203.0.113.9/", "ip=203.0.113.9 nic=", "ip route add 203.0.113.0/24 dev eth2"),
        Service("ip address | grep fd00::9/", "ip=fd00::9 cidr_netmask=64", 'echo "fd00::9 $(uname -n)" >>/etc/hosts'),
    ),
    "Filesystem": (Service("mountpoint /run/data", setup="mkdir /run/other", other="directory=/run/other"),),
    "routing": (
        Service(
            "{ ip route; ip rule; } | grep -v -e metric -e fwmark | grep -e ^10.1.0 -e ^9:",
            other="routes='10.1.0.0/16 via 192.0.2.254 metric 5' rules='from 192.0.2.9 fwmark 1 table 8 preference 9'",
        ),
        Service(_HAS_ROUTES, _VARIOUS_ROUTES),
        Service(_HAS_ROUTES, _VARIOUS_RULES),
    ),
    "vmac": (Service("ip link show vrrp.7", other="name=vrrp.8 mac=00:00:5e:00:01:08"),),
    "anything": (
        Service("pgrep -f '^/bin/sleep 7000' -u root", "cmdline_options=7000", other="user=nobody pidfile="),
        Service(_runs("sleep 700"), "binfile=/usr/local/sbin/family user=nobody", _PROGRAMS),
        Service(_runs("titled"), "binfile=/usr/local/sbin/titled", _PROGRAMS),
        Service(_runs("sleep 700"), "binfile=/usr/local/sbin/switching", _PROGRAMS),
    ),
    "postgresql": (Service(_runs("[^ ]*/postgres -D /var/lib/postgresql/db"), setup=_DATABASE),),
    "apache": (_WEB_SERVER,),
    "nginx": (_WEB_SERVER,),
    "controld": (Service(_runs("/run/dlm_controld")),),
    "exportfs": (Service("grep /run/data /var/lib/nfs/etab", other="directory=/run/own fsid=8"),),
    "nfsserver": (Service("grep -x 8 /proc/fs/nfsd/threads", setup=_NFS_SERVER_OUTSIDE_RUN),),
    "nfsnotify": (Service(_runs("sm-notify"), setup=_LOCK_HOLDER, probe=1),),
    "ipvs": (
        Service(_runs("/usr/bin/perl.*ipvs-tested"), "program=/mnt/keepalived", _MOCK_KEEPALIVED, "revision=other"),
    ),
    "remote": (),  # The controller runs the connection, and the agent refuses every action.
}
