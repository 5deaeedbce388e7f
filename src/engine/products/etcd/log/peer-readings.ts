// Why a member of etcd cannot join its peers or reach them.
import * as causes from '../../../model/causes.ts';
import * as logged from '../../../model/log-causes.ts';
import type { Reading } from '../../../model/troubles.ts';

export const PEER_READINGS: readonly Reading[] = [
  {
    of: [causes.WRONG_JOIN_SETTINGS],
    record: /validating peerURLs.*(?:PeerURLs:\[|=)https?:\/\/localhost:2380/,
    summary: 'The running cluster has recorded a member with the default peer URL, localhost',
    check: 'etcdctl member list shows localhost:2380, because the settings count only at the first start',
    repair:
      'Record its real address with etcdctl member update <id> --peer-urls. Then run etcdctl member add for the ' +
      'new member, and start that with the --initial-cluster that this prints. If an earlier member add has ' +
      'cost the only member its majority, use recover run first',
  },
  {
    of: [causes.WRONG_JOIN_SETTINGS],
    record: /member count is unequal/,
    summary: '--initial-cluster lists another number of members than the running cluster has',
    check: 'The message and etcdctl member list show the members that the cluster has',
    repair:
      'If the cluster does not list this member, run etcdctl member add first. Start it with exactly the ' +
      '--initial-cluster that this prints, and with --initial-cluster-state existing. Add one member at a time, ' +
      'each with its own name, and remove the entries of machines that are gone',
  },
  {
    of: [causes.WRONG_JOIN_SETTINGS, logged.NAME_UNRESOLVED],
    record: /PeerURLs.*(?:deadline exceeded|failed to resolve)|failed to resolve.*(?:deadline exceeded|lookup )/,
    causes: [logged.NAME_UNRESOLVED, causes.WRONG_JOIN_SETTINGS],
    summary: 'The member cannot resolve a name in the peer URLs that it compares at its first start',
    repair:
      'Let its own name and those of its peers resolve on this host, in the DNS or /etc/hosts. In Kubernetes, the ' +
      'headless Service must be the serviceName of the StatefulSet and have publishNotReadyAddresses, and the ' +
      'cluster domain must be right. Spell each URL the same way in all settings',
  },
  {
    of: [causes.WRONG_JOIN_SETTINGS],
    record: /unmatched member|no match found for existing/,
    summary: 'A peer URL in --initial-cluster differs from the one that the cluster has recorded',
    repair:
      'Compare the scheme, host and port of each entry with the peer URLs in etcdctl member list. Correct ' +
      '--initial-cluster, or the record with etcdctl member update, for example if it has the client port 2379 ' +
      'instead of 2380. Remove the entry of a machine that this one replaces, and run etcdctl member add',
  },
  {
    of: [causes.WRONG_JOIN_SETTINGS, logged.NAME_UNRESOLVED],
    record: /but missing from --initial|initial-cluster must include|to match --initial-cluster.*!=|find local name/,
    causes: [causes.WRONG_JOIN_SETTINGS],
    summary: '--initial-cluster has no entry with both the name and the peer URL of this member',
    check: 'The message shows the values that etcd has got',
    repair:
      '--name and --initial-advertise-peer-urls must equal an entry name=URL of --initial-cluster, including the ' +
      'scheme and the port. The name default or the host localhost in the message means that a setting has not ' +
      'arrived: with --config-file, flags and variables are ignored. snapshot restore needs the same three flags',
  },
  {
    of: [causes.WRONG_JOIN_SETTINGS],
    record: /has duplicate url/,
    summary: 'Two entries of --initial-cluster have the same URL',
    repair: 'Give each member its own address or port in --initial-cluster, on all members',
  },
  {
    of: [causes.DATA_LOST],
    record: /already been bootstrapped|raft log corrupted|tocommit/,
    clues: ['no data-dir provided', 'data-dir was empty; using default'],
    summary: 'The member has run before, and finds no data because --data-dir is not set',
    repair:
      'Point --data-dir at its earlier data, which is <name>.etcd in the working directory of that start. In a ' +
      'container, keep it on a volume. If the data is gone, let recover run add it again as a new member',
  },
  {
    of: [causes.CUT_OFF, causes.MEMBER_DOWN, causes.MAJORITY_LOST],
    clues: [
      'peer…proxyconnect tcp',
      'cluster response…proxyconnect tcp',
      'cluster response…Forbidden',
      'could not connect: Forbidden',
      'could not connect: Service Unavailable',
      'unmarshal cluster response…invalid character',
    ],
    causes: [causes.CUT_OFF],
    summary: 'Calls to a peer end at a proxy, or at something else than its peer port',
    check: 'The environment of etcd has HTTP_PROXY or HTTPS_PROXY',
    repair:
      'Add the addresses of all members to NO_PROXY in the unit or the container, or unset the proxy there, and ' +
      'restart etcd. Without a proxy, check that the peer URLs name the peer port, usually 2380',
  },
  {
    of: [causes.CUT_OFF, causes.MEMBER_DOWN, causes.MAJORITY_LOST],
    clues: ['could not connect: net/http: TLS handshake timeout', 'prober detected…TLS handshake timeout'],
    unless: [':2380: …connection refused'],
    causes: [causes.CUT_OFF, causes.NO_ANSWER],
    summary: 'A peer accepts connections, and does not finish the TLS handshake in time',
    repair:
      'Check whether that peer is still starting or is short of CPU, as under a low limit in a pod. Otherwise test ' +
      'the path with large packets (ping -M do -s), because a wrong MTU drops the certificates. Slow DNS has the ' +
      'same effect if the peer certificates have only names',
  },
  {
    of: [causes.CUT_OFF, causes.MEMBER_DOWN, causes.MAJORITY_LOST],
    clues: ['could not connect: EOF', 'prober detected…"error":"EOF"', 'cluster response…/members: EOF'],
    unless: [':2380: …connection refused', ':2380: i/o timeout', 'no route to host', 'no such host'],
    causes: [causes.CUT_OFF, causes.CERTIFICATE_WRONG, causes.TLS_MISMATCH],
    summary: 'A peer accepts connections, and closes them without an answer',
    check: 'The log of that peer has a rejected connection at the same time',
    repair:
      'Read the reason in the log of that peer. Usually the peer certificate of this member lacks the address from ' +
      'which it calls, or the member list has http where the peer listens with https. If it logs nothing, take the ' +
      'proxy or the sidecar of a service mesh out of the peer port',
  },
  {
    of: [causes.MEMBER_DOWN, causes.MAJORITY_LOST],
    clues: [
      'peer…dial tcp 127.0.0.1:2380:',
      'peer…dial tcp [::1]:2380:',
      'peer…dial tcp 127.0.1.1:2380:',
      'peer…dial tcp 0.0.0.0:2380:',
    ],
    summary: 'A peer is called at an address of this very host, and does not answer there',
    repair:
      'If the members share one host, start that member. Otherwise its name resolves to a loopback address in ' +
      '/etc/hosts, or it was first started with such an --initial-advertise-peer-urls. Correct that, and record its ' +
      'real address with etcdctl member update, or with recover run if there is no leader',
  },
  {
    of: [causes.MAJORITY_LOST],
    record: /publish/,
    clues: ['restart…member … at commit index 0', 'restarting local member…"commit-index":0'],
    unless: ['elected leader', 'new election', 'dial tcp', 'database snapshot'],
    causes: [causes.NEVER_JOINED],
    summary: 'The member restarts on data without a committed entry, so it knows no voters',
    check: 'Its first start ended early, or came before it was added',
    repair:
      'Read why its first start failed, for example on a shared folder that cannot sync, and correct that. Then set ' +
      'its data directory aside and start it again, with --initial-cluster-state existing after etcdctl member add ' +
      'if it joins others. If it has served before, check --data-dir and --wal-dir instead',
  },
  {
    of: [causes.MAJORITY_LOST],
    record: /publish/,
    clues: ['receiving database snapshot', 'saved database snapshot', 'elected leader'],
    unless: ['new election', 'lost leader', 'dial tcp', 'ready to serve client requests'],
    causes: [logged.CANNOT_CATCH_UP, causes.CUT_OFF],
    summary: 'The starting member has heard from a leader, and has not caught up with it',
    check: 'etcdctl endpoint status on the others shows a leader and the size of the database',
    repair:
      'Give it time to load the data, and lengthen a liveness probe or a start timeout that restarts it meanwhile. ' +
      'If the database is large, compact and defragment it on the others. If no data arrives, read the log of the ' +
      'leader, and check that the peer port is open in both directions',
  },
  {
    of: [causes.MAJORITY_LOST],
    clues: ['listening for peers on http://localhost:2380', '"listen-peer-urls":["http://localhost:2380"]'],
    record: /new election|candidate at term/,
    unless: ['dial tcp 127.', 'dial tcp [::1]', 'elected leader'],
    summary: 'No leader can be elected, and this member listens for its peers only on localhost',
    repair:
      'Unless all members share this host, set --listen-peer-urls to an address that the others reach, on each ' +
      'member, and restart them. Start any voter that is down or was just added. If the member list has localhost ' +
      'too, correct it with etcdctl member update once there is a leader',
  },
  {
    of: [causes.MAJORITY_LOST],
    // The entries that create a cluster have term 1, and its first leader adds one with a later term.
    clues: ['[logterm: 1, index: …] sent Msg'],
    unless: ['elected leader', 'no such host', ':2380: i/o timeout', 'no route to host'],
    summary: 'The new or restored cluster has not elected its first leader, because too few members reach each other',
    check: 'Its requests for votes still have the log term 1',
    repair:
      'Start the other members of --initial-cluster now, because the first one waits for a majority. If they run, ' +
      'check that their --listen-peer-urls is not localhost, and that port 2380 is open. The data keeps the members ' +
      'and URLs of its first start. If those were wrong and no member has ever served, set the data directories ' +
      'aside, and start or restore all with the same corrected list',
  },
  {
    of: [causes.MEMBER_DOWN],
    record: /(?:health check for peer|prober detected|failed to reach the peer|failed to dial).*connection refused/,
    summary: 'Nothing listens at the peer URL of another member',
    repair:
      'Start that member, and read its own log if it ends again. If it runs, compare its --listen-peer-urls with ' +
      'the address in the message, because the default is localhost. Replace it if its data is lost, or remove it ' +
      'with etcdctl member remove if it is no longer needed',
  },
  {
    of: [causes.WRONG_IDENTITY],
    record: /ID mismatch|mismatch member/,
    summary: 'Messages for one member arrive at another',
    check: 'etcdctl member list has two entries that lead to this host, or another id for it than its own log',
    repair:
      'Correct peer URLs that lead to the wrong host or to a load balancer, in the DNS or with etcdctl member ' +
      'update. Remove the entry of an earlier member at this address. If this member was added again and has kept ' +
      'its old data, set that aside while the others have a leader, and start it with --initial-cluster-state ' +
      'existing',
  },
  {
    of: [causes.OTHER_CLUSTER],
    // The default peer URLs and token always give these ids, in etcd 3 and etcd 2.
    record: /cdf818194e3a8c32|7e27652122e8b2ae/,
    summary: 'One side has the cluster id that a first start with the default settings gives',
    check:
      'That member has the cluster id cdf818194e3a8c32, or 7e27652122e8b2ae with etcd 2. A package often starts ' +
      'etcd before it is configured',
    repair:
      'Find that member by the cluster id in its log, and check whether it holds keys that you need. If not, stop ' +
      'it, set its data aside and start it with the settings of the cluster, after etcdctl member add if the others ' +
      'do not list it. If it does, correct its peer URL with etcdctl member update, and add the others to it. After ' +
      'a restore, restore again on each member with --name, --initial-cluster and --initial-advertise-peer-urls',
  },
  {
    of: [causes.OTHER_CLUSTER],
    clues: ['[logterm: 1, index: …] sent Msg'],
    unless: ['elected leader'],
    summary: 'This member was created for another cluster than its peers, and has not had a leader',
    repair:
      'If the others have a leader and the data that you want, set the data of this member aside, run etcdctl ' +
      'member add unless it is listed as unstarted, and start it with --initial-cluster-state existing. For a new ' +
      'or restored cluster, all members need the same --initial-cluster and --initial-cluster-token, which count ' +
      'only on an empty data directory or in snapshot restore',
  },
  {
    of: [causes.SNAPSHOT_LOOP],
    repair:
      'Raise --snapshot-catchup-entries on all members, to several times the entries that are written during one ' +
      'transfer. Some releases call it --experimental-snapshot-catchup-entries, and older ones have only ' +
      '--snapshot-count. A pause of the writes also lets the follower catch up. Replacing the follower does not help',
  },
  {
    of: [logged.CANNOT_CATCH_UP],
    record: /Internal Server Error/,
    repair:
      'Read the log of the receiving member, which has failed to save the snapshot. Its disk needs room for a ' +
      'second copy of the database',
  },
  {
    of: [causes.UNREACHABLE],
    record: /etcdmain: client: etcd cluster is unavailable/,
    summary: 'The discovery service does not answer',
    repair:
      'Let the host resolve and reach the URL in --discovery, and start all members with a new token if the cluster ' +
      'has never formed. Or list the members in --initial-cluster instead',
  },
  {
    of: [causes.CLOCK_SKEW],
    record: /clock drift|clock difference against/,
    repair:
      'Synchronise the clocks of all members with chrony or systemd-timesyncd. If they already agree, the probe ' +
      'itself was delayed, so check the load of both hosts and the network between them',
  },
];
