// What the words of a record add to its cause, and the settings and commands of etcd that repair it.
import * as causes from '../../../model/causes.ts';
import * as logged from '../../../model/log-causes.ts';
import { certificateReadings, silentPeer, silentVoters } from '../../../model/system-readings.ts';
import type { Reading } from '../../../model/troubles.ts';

const RANCHER: readonly Reading[] = [
  {
    of: [causes.WRONG_JOIN_SETTINGS],
    record: /duplicate node name/,
    summary: 'The cluster still has a member with the name of the joining server',
    check: 'etcdctl member list shows that name, from before the server lost its data or from another machine',
    repair:
      'If the server was reinstalled or has lost its data, remove the old member first with kubectl delete node, ' +
      'and start it again. Otherwise give it another node-name',
  },
  {
    of: [causes.ADDRESS_CHANGED],
    record: /not a member of the etcd cluster/,
    repair:
      'Give it back the address in the message, and pin that with node-ip. To keep the new one, run the only ' +
      'server once with --cluster-reset. ' +
      'If other servers have a leader, delete its node and join it again instead',
  },
  {
    of: [causes.UNREACHABLE],
    record: /etcd MemberList|member list from etcd cluster/,
    summary: 'A server wants to join, and the etcd that it asks for the member list does not answer',
    check: 'etcdctl endpoint health fails on the server that has logged it',
    repair:
      'Let the setting server name a server that already works, and not the joining one or a load balancer that ' +
      'includes it. If it does, repair etcd there first',
  },
  {
    of: [causes.UNREACHABLE],
    record: /failed to get CA certs/i,
    summary: 'The joining node does not reach the server that its settings name',
    repair:
      'Check that the setting server names a running server, with port 6443 for k3s and 9345 for RKE2, and that ' +
      'no firewall or proxy is in the way: curl -k <server>/cacerts',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /critical configuration value mismatch/,
    summary: 'A setting that all servers must share differs on the joining one',
    repair:
      'Copy cluster-cidr, service-cidr, cluster-dns and the other shared settings from the first server, and start it',
  },
];

const MEMBERS: readonly Reading[] = [
  {
    of: [causes.BAD_SETTINGS],
    record: /bind: .*requested address/i,
    clues: [
      'already initialized as member',
      'server has been already initialized',
      'server has already been initialized',
    ],
    causes: [causes.ADDRESS_CHANGED, causes.BAD_SETTINGS],
    summary: 'The member has run before, and its host no longer has the address on which it listens',
    check: 'ip addr does not list the address in the message',
    repair:
      'Give the host back its address. Otherwise put the new one into the listen and advertise URLs and the ' +
      'certificates, and record it with etcdctl member update',
  },
  {
    of: [causes.DATA_LOST],
    record: /already been bootstrapped|raft log corrupted|tocommit/,
    repair:
      'If its disk is only unmounted or --data-dir is wrong, correct that. Otherwise let recover run add it ' +
      'again as a new member',
  },
  {
    of: [causes.WRONG_JOIN_SETTINGS],
    record: /Peer URLs already exists|peerURL exists|member ID already exist/,
    repair: 'The cluster already has a member with that URL. If that has lost its data, let recover run add it again',
  },
  {
    of: [causes.WRONG_JOIN_SETTINGS],
    repair:
      '--name and --initial-advertise-peer-urls must match its entry in --initial-cluster. To join a running ' +
      'cluster, run etcdctl member add first, ' +
      'and start it with the --initial-cluster that this prints and with --initial-cluster-state existing',
  },
  {
    of: [causes.MEMBER_REMOVED],
    repair: 'Let recover run set its data aside and add it as a new member. If it was retired, leave it stopped',
  },
  ...silentVoters([':2380: i/o timeout', ':2380: connect: no route to host']),
  {
    of: [causes.MAJORITY_LOST],
    repair:
      'Start every voter that still has its data, and read the logs of those that run. Compare the peer addresses ' +
      'in the log with their settings, because the data keeps those of its first start. A member that was just ' +
      'added counts too, so start it with --initial-cluster-state existing. Otherwise recover from the best ' +
      'survivor, after reading the possible loss',
  },
  {
    of: [causes.MEMBER_DOWN],
    record: /cluster response/,
    causes: [causes.CUT_OFF, causes.MEMBER_DOWN, causes.CERTIFICATE_WRONG],
    summary: 'A starting member gets no answer from the peer URL of another',
    repair:
      'Check that the other member runs, that port 2380 is open without a proxy, and whether its log says that ' +
      'it rejects the connection',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /no published client endpoints/,
    summary: 'No member has published a client URL that the client can use',
    repair:
      'Set --advertise-client-urls to an address that clients reach. A member publishes it only when the cluster ' +
      'has a leader',
  },
  {
    of: [causes.MEMBER_DOWN],
    record: /unhealthy cluster|cluster is not healthy/,
    summary: 'The membership cannot be changed, because a member is down or was never started',
    check: 'etcdctl endpoint health --cluster fails for that member',
    repair:
      'Start that member. If it is gone, or is the old entry of the server that wants to join, remove it first ' +
      'with etcdctl member remove',
  },
  silentPeer('etcdctl member list', 'record the new one with etcdctl member update'),
  {
    of: [causes.CUT_OFF],
    record: /cannot fetch cluster info/,
    summary: 'The joining member gets no answer from the peer URLs of the others',
    repair:
      'Check that the others run and advertise addresses that it reaches, that port 2380 is open in both ' +
      'directions, and that their peer certificates fit. ' +
      'For the first start of a whole cluster, --initial-cluster-state must be new',
  },
];

const CLIENTS: readonly Reading[] = [
  {
    of: [logged.CLIENT_MISTAKE],
    record: /authentication is not enabled/,
    summary: 'The client sends a user and a password, and authentication is switched off',
    repair: 'Leave out --user and ETCDCTL_USER, or switch authentication on with etcdctl auth enable',
  },
  {
    of: [logged.CLIENT_MISTAKE],
    record: /conflicting environment variable/,
    summary: 'etcdctl is given the same setting as a flag and as an environment variable',
    repair: 'Unset the variable that the message names, or leave out the flag',
  },
  {
    of: [logged.CLIENT_MISTAKE],
    record: /distributed configuration store/,
    summary: 'Patroni has no section for a store that it can use',
    repair:
      'Name the right file with -c, give it a section etcd3 or consul, and install the Python module for that store',
  },
  {
    of: [logged.CLIENT_MISTAKE],
    record: /No help topic|unknown command|unknown flag/,
    repair:
      'Use the commands and flags of this version. From 3.6 on, snapshot restore and status belong to etcdutl. ' +
      'Before 3.4, etcdctl needs ETCDCTL_API=3',
  },
  {
    of: [causes.CERTIFICATE_WRONG],
    // The address that was called is among those of the certificate.
    record: /connect to \{"?(?:https:\/\/)?([\w.-]+):\d+.*certificate is valid for (?:\S+, )*\1, /,
    summary: 'The certificate fits the endpoint, but the client checks it against the name of another endpoint',
    check: 'The client works with only one endpoint',
    repair:
      'Upgrade the client: those of etcd 3.3.14, 3.4.0 and 3.4.1, as in Kubernetes 1.16.0 to 1.16.2, use the ' +
      'first name for all endpoints. Until then, give it one endpoint',
  },
  ...certificateReadings({
    pair:
      '--cert and --key for etcdctl, --etcd-certfile and --etcd-keyfile for kube-apiserver, cert and key for ' +
      'Patroni, --peer-cert-file and --peer-key-file for a member',
    authority:
      '--cacert for etcdctl, --etcd-cafile for kube-apiserver, cacert for Patroni, --trusted-ca-file and ' +
      '--peer-trusted-ca-file for a member',
    reissue: 'with kubeadm, serverCertSANs and peerCertSANs',
  }),
  {
    of: [causes.TLS_MISMATCH],
    repair:
      'Use the scheme of --listen-client-urls in the endpoints of the clients, and that of --listen-peer-urls in ' +
      '--initial-cluster and the member list. ' +
      'For https, etcdctl needs --cacert, and often --cert and --key',
  },
  {
    of: [causes.UNREACHABLE],
    repair:
      'Check that etcd runs, and read its own log. A member that has started without a majority serves no client, ' +
      'so start the other voters too, or recover the cluster if they are gone. Then compare the endpoints of the ' +
      'client with --listen-client-urls and --advertise-client-urls, including http or https. ' +
      'Without --endpoints, etcdctl calls 127.0.0.1:2379',
  },
  {
    of: [causes.CREDENTIALS_REFUSED],
    repair:
      'Give the client a user and password of this cluster (--user for etcdctl), whose role covers the keys. A ' +
      'client with an old token must log in again. ' +
      'After a restore, use the users from the time of the snapshot',
  },
];

export const READINGS: readonly Reading[] = [...RANCHER, ...MEMBERS, ...CLIENTS];
