#!/bin/bash
# A mock of the SAP HANA tools that SAPHanaSR-angi uses, for instance HA1 10. The program name selects the tool.
#
# Persistent state is in $disk: `mode`, and `done`, which lists each takeover and registration.
# Runtime state is in $live: `running`, and `in-sync` while a secondary is in sync with this primary.
disk=/usr/sap/HA1/played live=/run/played-hana
site=$(cat $disk/site) mode=$(cat $disk/mode)

values() { printf '%s\n' 'SAPCONTROL-OK: <begin>' "$@" 'SAPCONTROL-OK: <end>'; }
runs() { [ -e $live/running ]; }

case "${0##*/} $*" in
"saphostctrl -function ListInstances")
    echo " Inst Info : HA1 - 10 - $HOSTNAME - 753, patch 1010, changelist 2124070" ;;
"sapcontrol -nr 10 -function ParameterValue INSTANCE_NAME"*)
    echo "0 : HDB10" ;;
"sapcontrol -nr 10 -function AccessCheck Start") ;;
"sapcontrol -nr 10 -function StartSystem")
    install -d -m 777 $live; touch $live/running ;;
"sapcontrol -nr 10 -function StopSystem")
    rm -rf $live ;;
"sapcontrol -nr 10 -function WaitforStarted"*)
    runs ;;
"sapcontrol -nr 10 -function WaitforStopped"*)
    ! runs ;;
"sapcontrol -nr 10 -function GetProcessList"*)
    echo "0 name: hdbdaemon"
    runs && { echo "0 dispstatus: GREEN"; exit 3; }
    echo "0 dispstatus: GRAY"; exit 4 ;;
"hdbnsutil -sr_stateConfiguration"*)
    values "mode=$mode" "site name=$site" ;;
"hdbnsutil -sr_takeover")
    runs && echo primary >$disk/mode && echo takeover >>$disk/done ;;
"hdbnsutil -sr_register --remoteHost="*" --remoteInstance=10 --replicationMode=sync --operationMode=logreplay --name=$site")
    ! runs && echo sync >$disk/mode && echo "register at ${2#*=}" >>$disk/done ;;
"python landscapeHostConfiguration.py"*)
    runs && role=master code=4 || role=- code=1
    values nameServerConfigRole="master 1" nameServerActualRole=$role indexServerConfigRole=worker indexServerActualRole=$role
    exit $code ;;
"python systemReplicationStatus.py"*)
    [ -e $live/in-sync ] && { echo "overall system replication status: ACTIVE"; exit 15; }
    exit 11 ;;
"python getParameter.py --key=global.ini/system_replication/operation_mode"*)
    values /system_replication/operation_mode=logreplay ;;
*)
    echo "not played: ${0##*/} $*" | tee -a $disk/done >&2; exit 2 ;;
esac
