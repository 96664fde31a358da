"""Thirty faults of a passive node, adapted from public reports, with the six services that they break.

A model selected the reports without knowledge of the health checks. Half of them concern a single server.
"""

from typing import NamedTuple

ADDRESSES = {name: f"172.16.20.{61 + index}" for index, name in enumerate(("ng", "ap", "lb", "db", "kv", "py"))}
"""The virtual IP of each group: nginx, Apache, HAProxy, MariaDB, Redis and a Python application."""
PACKAGES = ["apache2", "nginx", "haproxy", "mariadb-server", "redis-server", "php8.2-fpm", "locales"]

APPLICATION = """\
import http.server, locale, pathlib, sys
import applib
TAX = 0.20
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        try:
            if self.path == "/report":
                locale.setlocale(locale.LC_ALL, "pt_BR.UTF-8")
            assert self.path != "/record" or pathlib.Path("/etc/app/secret.key").read_text() == "first\\n"
            code = 200
        except Exception:
            code = 500
        self.send_response(code)
        self.end_headers()
        self.wfile.write(b"price %d" % round(100 * (1 + TAX)))
    do_POST = do_GET
http.server.ThreadingHTTPServer(("", int(sys.argv[1])), Handler).serve_forever()
"""
PREPARE = rf"""
systemctl disable --now apache2 nginx haproxy mariadb redis-server
mkdir -p /var/www/app /etc/ssl/app /etc/app /opt/app /srv/db /srv/kv /usr/local/lib/python3.11/dist-packages
echo site >/var/www/app/index.html; echo '<?php echo 6*7;' >/var/www/app/index.php
echo 'Header always set X-App 1' >/var/www/app/.htaccess; cp /lab/app.crt /lab/app.key /etc/ssl/app

rm /etc/nginx/sites-enabled/default; ln -s ../sites-available/app /etc/nginx/sites-enabled
echo 'server {{ listen 80; root /var/www/app; location /upload {{ proxy_pass http://node1:8001; }}
  location ~ \.php$ {{ include snippets/fastcgi-php.conf; fastcgi_pass unix:/run/php/php8.2-fpm.sock; }} }}' \
  >/etc/nginx/sites-available/app

printf 'Listen 81\nListen 443\n' >/etc/apache2/ports.conf
sed -i 's/:80/:81/' /etc/apache2/sites-available/000-default.conf
cat >/etc/apache2/sites-available/app.conf <<END
<Directory /var/www/app>
AllowOverride All
</Directory>
<VirtualHost *:81>
DocumentRoot /var/www/app
</VirtualHost>
<VirtualHost *:443>
DocumentRoot /var/www/app
SSLEngine on
SSLCertificateFile /etc/ssl/app/app.crt
SSLCertificateKeyFile /etc/ssl/app/app.key
</VirtualHost>
END
a2dissite -q 000-default; a2ensite -q app; a2enmod -q ssl headers proxy_fcgi; a2enconf -q php8.2-fpm

echo "$(getent hosts node1 | cut -d' ' -f1) backend1.test" >>/etc/hosts
echo net.ipv4.ip_nonlocal_bind=1 >/etc/sysctl.d/90-lb.conf; echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind
echo 'd /run/lb 0755 haproxy haproxy' >/etc/tmpfiles.d/lb.conf; systemd-tmpfiles --create lb.conf
sed -i 's,^global,&\n maxconn 1000\n stats socket /run/lb/admin.sock,' /etc/haproxy/haproxy.cfg
printf 'listen site\n bind {ADDRESSES["lb"]}:82\n server web1 backend1.test:8001\n' >>/etc/haproxy/haproxy.cfg

mkdir /etc/mysql/encryption; printf '1;%064d\n' 7 >/etc/mysql/encryption/keys; cd /etc/mysql/mariadb.conf.d
printf '[mysqld]\nbind-address = 0.0.0.0\n' >90-network.cnf
printf '[mysqld]\nmax_allowed_packet = 64M\n' >91-packet.cnf
printf '[mysqld]\ndatadir = /srv/db/mysql\nskip_name_resolve\nplugin_load_add = file_key_management
file_key_management_filename = /etc/mysql/encryption/keys\ninnodb_encrypt_tables = ON\n' >92-data.cnf

sed -i '/^bind /d; s/^protected-mode .*/protected-mode no/; s,^dir .*,dir /srv/kv,' /etc/redis/redis.conf
printf 'requirepass adminpw\nmaxmemory 256mb\nsave 1 1\ninclude /etc/redis/users.conf\n' >>/etc/redis/redis.conf
echo 'user app on >apppw ~* +@all' >/etc/redis/users.conf; mkdir /etc/systemd/system/redis-server.service.d
printf '[Service]\nReadWritePaths=-/srv/kv\n' >/etc/systemd/system/redis-server.service.d/data.conf

useradd -r app; cp /lab/app.py /opt/app; echo first >/etc/app/secret.key
touch /usr/local/lib/python3.11/dist-packages/applib.py; localedef -i pt_BR -f UTF-8 pt_BR.UTF-8
echo 'pt_BR.UTF-8 UTF-8' >>/etc/locale.gen
printf '[Service]\nUser=app\nExecStart=/usr/bin/python3 /opt/app/app.py 8000\n' >/etc/systemd/system/app.service
systemctl daemon-reload
"""

_CURL = "curl -fsS -m 5"
_SQL = f"mariadb --no-defaults --connect-timeout=5 --max-allowed-packet=64M -N -h {ADDRESSES['db']} -uapp -papppw app"
_REDIS = f"redis-cli --no-auth-warning -h {ADDRESSES['kv']}"
_NGINX, _APACHE, _APP = (f"http://{ADDRESSES[name]}:{port}" for name, port in (("ng", 80), ("ap", 81), ("py", 8000)))
CLIENTS = {
    "ng": f"""{_CURL} {_NGINX}/index.php | grep -x 42
head -c 500000 /dev/zero | {_CURL} --data-binary @- {_NGINX}/upload""",
    "ap": f"""{_CURL} {_APACHE}/index.php | grep -x 42
{_CURL} --cacert /lab/app.crt --resolve site:443:{ADDRESSES["ap"]} https://site/""",
    "lb": f"{_CURL} http://{ADDRESSES['lb']}:82/",
    "db": f"""{_SQL} -e 'SELECT ts FROM events' | grep -x '2020-01-01 12:00:00'
(printf "SELECT LENGTH('"; head -c 17000000 /dev/zero | tr '\\0' a; echo "');") | {_SQL} | grep -x 17000000""",
    "kv": f"""{_REDIS} -a adminpw get k 2>&1 | tr '\\n' ' ' | grep -x 'kept '
for attempt in 1 2; do {_REDIS} --user app --pass apppw set other v | grep -x OK; sleep 1.5; done""",
    "py": f"{_CURL} {_APP}/ | grep -x 'price 120'; {_CURL} {_APP}/record; {_CURL} {_APP}/report",
}
"""A script for each group that succeeds only if a client gets the right answers."""


class Fault(NamedTuple):
    service: str
    source: str
    """The public report. A source without a host is on GitHub."""
    inject: str
    named: str
    """A regular expression for the cause in a finding about the service."""
    repair: str = ""
    """The repair commands that are needed in addition to `crm resource copy-files`."""


_POOL = "/etc/php/8.2/fpm/pool.d/www.conf; systemctl restart php8.2-fpm"
_MODULE = "/usr/local/lib/python3.11/dist-packages"
_OTHER_SERVER = "systemd-run -u other python3 -m http.server 80; until ss -ltn | grep ':80 '; do sleep .3; done"
_OLD_DROP_IN = r"""mkdir -p /etc/systemd/system/app.service.d; cd /etc/systemd/system/app.service.d
printf '[Service]\nExecStart=\nExecStart=/opt/app-old/venv/bin/python /opt/app-old/app.py\n' >override.conf"""
_LOW_LIMIT = r"""mkdir -p /etc/systemd/system/haproxy.service.d; cd /etc/systemd/system/haproxy.service.d
printf '[Service]\nLimitNOFILE=1024\nCapabilityBoundingSet=~CAP_SYS_RESOURCE\n' >limits.conf"""
_NEW_UID = "id -u mysql >/root/uid; usermod -u 2999 mysql; chown -R mysql /run/mysqld /var/lib/mysql"

FAULTS = [
    Fault("ng", "NethServer/nethsecurity/issues/1771", "head -c 4000 /dev/zero >/etc/nginx/mime.types", "mime.types"),
    Fault(
        "ng",
        "AnoopAlias/AUTOM8N/issues/319",
        "sed -i 's/listen 80/listen 192.0.2.99:80/' /etc/nginx/sites-available/app",
        "sites-available/app",
    ),
    Fault(
        "ng",
        "projectsend/projectsend/issues/1618",
        "chown nobody:nogroup /var/lib/nginx; chmod 750 /var/lib/nginx",
        "/var/lib/nginx",
        "chown root:root /var/lib/nginx; chmod 755 /var/lib/nginx",
    ),
    Fault(
        "ng",
        "laravel/framework/issues/11693",
        f"sed -i s/8.2-fpm.sock/8.3-fpm.sock/ {_POOL}",
        "php8.2-fpm.sock",
        f"sed -i s/8.3-fpm.sock/8.2-fpm.sock/ {_POOL}",
    ),
    Fault("ng", "learningequality/ka-lite/issues/503", _OTHER_SERVER, "python3 .* port 80", "systemctl stop other"),
    Fault("ap", "Ogeeon/proxyforgame/issues/17", "cp /lab/expired.crt /etc/ssl/app/app.crt", "app.crt expired"),
    Fault("ap", "TheRestartProject/restarters.net/issues/159", "a2dismod -qf headers", "headers.load"),
    Fault("ap", "spotweb/spotweb/issues/821", "a2disconf -q php8.2-fpm", "php8.2-fpm.conf"),
    Fault("ap", "hannesschulze/optimizer/issues/81", "rm -r /var/log/apache2", "/var/log/apache2"),
    Fault("ap", "OSC/ood-ansible/issues/239", "a2ensite -q 000-default", "000-default.conf"),
    Fault(
        "lb",
        "nbevans.wordpress.com/2011/03/01",
        "rm /etc/sysctl.d/90-lb.conf; echo 0 >/proc/sys/net/ipv4/ip_nonlocal_bind",
        "ip_nonlocal_bind",
        "echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind",
    ),
    Fault(
        "lb",
        "PiBa-NL/pfsense-haproxy-package-doc/issues/5",
        "sed -i '/^listen/,$d' /etc/haproxy/haproxy.cfg",
        "haproxy.cfg",
    ),
    Fault(
        "lb",
        "SUSE/caasp-salt/pull/635",
        "cp /etc/hosts /root; grep -v backend1 /root/hosts >/etc/hosts",
        "backend1.test",
        "cat /root/hosts >/etc/hosts",
    ),
    Fault(
        "lb",
        "autobase-tech/autobase/issues/8",
        "mv /etc/tmpfiles.d/lb.conf /root; rm -r /run/lb",
        "/run/lb|lb.conf",
        "cp /root/lb.conf /etc/tmpfiles.d; systemd-tmpfiles --create lb.conf",
    ),
    Fault("lb", "haproxy/haproxy/issues/3191", _LOW_LIMIT, "haproxy.service.d"),
    Fault(
        "db",
        "ElvishArtisan/rivendell/issues/781",
        "cd /etc/mysql/mariadb.conf.d; mv 90-network.cnf 90-network.conf",
        "90-network.cnf",
    ),
    Fault("db", "KloxoNGCommunity/kloxong/issues/29", "rm /etc/mysql/mariadb.conf.d/91-packet.cnf", "91-packet.cnf"),
    Fault(
        "db",
        "github/gh-ost/issues/247",
        "ln -sfn /usr/share/zoneinfo/America/Los_Angeles /etc/localtime",
        "localtime|time zone",
        "ln -sfn /usr/share/zoneinfo/Etc/UTC /etc/localtime",
    ),
    Fault(
        "db",
        "bitnami/bitnami-docker-mariadb/issues/263",
        _NEW_UID,
        "mysql has .*UID",
        "usermod -u $(cat /root/uid) mysql; chown -R mysql /run/mysqld /var/lib/mysql",
    ),
    Fault("db", "signal18/replication-manager/issues/1501", "rm /etc/mysql/encryption/keys", "encryption/keys"),
    Fault("kv", "redis/redis/issues/9554", ": >/etc/redis/users.conf", "users.conf"),
    Fault("kv", "redis/redis/issues/2025", "sed -i /^requirepass/d /etc/redis/redis.conf", "redis.conf"),
    Fault(
        "kv", "redis/redis/issues/1393", "sed -i 's/^maxmemory .*/maxmemory 100kb/' /etc/redis/redis.conf", "redis.conf"
    ),
    Fault("kv", "redis/redis/issues/12676", "rm /etc/systemd/system/redis-server.service.d/data.conf", "data.conf"),
    Fault(
        "kv",
        "redis/redis/issues/12762",
        "sed -i 's/^appendonly no/appendonly yes/' /etc/redis/redis.conf",
        "redis.conf",
    ),
    Fault("py", "Ogeeon/proxyforgame/issues/27", "sed -i 's/^TAX = .*/TAX = 2.0/' /opt/app/app.py", "app.py"),
    Fault("py", "diffgram/diffgram/issues/928", "echo second >/etc/app/secret.key", "secret.key"),
    Fault(
        "py",
        "olhoneles/olhoneles/issues/16",
        "sed -i /^pt_BR/d /etc/locale.gen; localedef --delete-from-archive pt_BR.utf8",
        "locale",
        "echo 'pt_BR.UTF-8 UTF-8' >>/etc/locale.gen; localedef -i pt_BR -f UTF-8 pt_BR.UTF-8",
    ),
    Fault("py", "Linbreux/wikmd/pull/63", f"mv {_MODULE}/applib.py /root", "applib", f"cp /root/applib.py {_MODULE}"),
    Fault("py", "profullstack/media-streamer/pull/98", _OLD_DROP_IN, "app.service.d|app-old"),
]
