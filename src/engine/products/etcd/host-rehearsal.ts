import type { HostRehearsalRules } from '../../live/servers/driver.ts';

/**
 * At its start, etcd reads every page and key of its database and the log since its snapshot. It reports that it is ready
 * after it has committed its own name through Raft. The settings are variables, because a release that does not know one
 * only warns. The sockets are files, because the loopback interface of a new namespace is down.
 */
export const hostRehearsal: HostRehearsalRules = {
  processName: 'etcd',
  versionFlag: '--version',
  variables: [
    'ETCD_DATA_DIR=data',
    'ETCD_LISTEN_CLIENT_URLS=unix://localhost:1',
    'ETCD_ADVERTISE_CLIENT_URLS=unix://localhost:1',
    'ETCD_LISTEN_PEER_URLS=unix://localhost:2',
    'ETCD_HEARTBEAT_INTERVAL=10',
    'ETCD_ELECTION_TIMEOUT=100',
    'ETCD_ENABLE_GRPC_GATEWAY=false',
    // The copy is thrown away, so it need not reach the disk.
    'ETCD_UNSAFE_NO_FSYNC=true',
    'ETCD_UNSUPPORTED_ARCH=arm64',
  ],
  args: [],
  servingLine: 'ready to serve client requests',
  fatalMarks: ['panic: ', 'fatal error: ', '"level":"panic"', '"level":"fatal"', ' C | '],
};
