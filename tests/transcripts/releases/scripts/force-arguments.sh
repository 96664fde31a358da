crm resource cleanup web node1
crm resource refresh web node1 force
crm -w resource move mail node1 force
crm -w resource clear mail
crm -w configure <<END
property cluster-recheck-interval=5min
location away site -inf: node1
commit # Move the site.
quit
END
