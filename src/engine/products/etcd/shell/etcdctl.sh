#!/bin/sh
# Stands before etcdctl in the PATH of a check. etcdctl refuses a flag whose variable is set too, so the flag wins here.
for word; do
  case ${word%%=*} in
    --) break ;;
    --endpoints) unset ETCDCTL_ENDPOINTS ;;
    --cacert) unset ETCDCTL_CACERT ;;
    --cert) unset ETCDCTL_CERT ;;
    --key) unset ETCDCTL_KEY ;;
  esac
done
exec "$RAFT_INSPECTOR_CLIENT" "$@"
