"""The cases of test_agent_stops.py. Every shipped agent needs an entry in CASES.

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
