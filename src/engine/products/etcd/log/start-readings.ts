// The repairs for a member of etcd that cannot start, or cannot find the others.
import * as causes from '../../../model/causes.ts';
import type { Reading } from '../../../model/troubles.ts';

export const READINGS_OF_STARTS: readonly Reading[] = [
  {
    of: [causes.WRONG_JOIN_SETTINGS],
    record:
      /previously registered|key already exists|duplicated? (?:id|name|peer)|token was already used|cluster is full/,
    summary: 'The discovery token already has this member, or has all its members',
    check: 'curl <discovery URL> lists the members that have registered',
    repair:
      'A token serves for one first start. If the member has run before, point --data-dir at its data. If that ' +
      'is lost, replace the member with etcdctl member remove and member add, and start it without --discovery. ' +
      'If the cluster never formed, give all members a new token and different names',
  },
  {
    of: [causes.WRONG_JOIN_SETTINGS],
    record: /discovery (?:URL|token|cluster|endpoint)|discovery: |no discovery/,
    summary: 'The settings for discovery cannot be used',
    check: 'curl <discovery URL> fails on the host, or lists other members',
    repair:
      'For a new cluster, give all members a new discovery URL with the right size, or list them in ' +
      '--initial-cluster instead. To join a running cluster, use etcdctl member add and leave out --discovery',
  },
  {
    of: [causes.WRONG_JOIN_SETTINGS],
    record: /SRV records/,
    repair:
      'Give the domain of --discovery-srv an SRV record _etcd-server._tcp, or _etcd-server-ssl._tcp for https, ' +
      'for each member. One must resolve to the address in --initial-advertise-peer-urls',
  },
  {
    of: [causes.WRONG_JOIN_SETTINGS],
    record: /failed to find (?:member|remote peer|local node)|not recognize local member/,
    summary: 'A peer calls with a member id that the other side does not know',
    repair:
      'A member that was just added must start on an empty data directory, with --initial-cluster-state ' +
      'existing and the --initial-cluster that etcdctl member add prints. In a new cluster, all need the same ' +
      '--initial-cluster. Compare etcdctl member list on both sides to find the one that differs',
  },
  {
    of: [causes.UNREACHABLE],
    record: /discovery: |cluster status check/,
    summary: 'The discovery service does not answer',
    repair:
      'Let the host resolve and reach the URL in --discovery, with --discovery-proxy if needed, and start etcd ' +
      'after the network is up. Or list the members in --initial-cluster instead',
  },
  {
    of: [causes.WRONG_VERSION],
    record: /v3demo/,
    summary: 'etcd 2.3 was started on data that etcd 3 has written',
    repair: 'Run etcd 3 again on this data. To go back to 2.3, restore a backup from before the upgrade',
  },
  {
    of: [causes.WRONG_VERSION],
    record: /too many learner member/,
    summary: 'The database lists promoted members as learners, which etcd 3.6 refuses',
    check: 'etcdctl member list on a member with 3.5 shows them as voters',
    repair:
      'Go back to 3.5 on this member, upgrade all members to the latest 3.5 (at least 3.5.24), and then to 3.6. ' +
      'If there really are several learners, promote them or raise --max-learners',
  },
  {
    of: [causes.WRONG_VERSION],
    record: /no lessor to attach/,
    summary: 'This version cannot restore a snapshot whose keys have leases',
    repair: 'Restore it with the etcdctl or etcdutl of a later release',
  },
  {
    of: [causes.WRONG_VERSION],
    record: /v2store/,
    summary: 'The member has data of the v2 API, which etcd 3.6 refuses',
    repair:
      'Go back to 3.5, move the v2 keys that you need to v3 and delete them, and switch off --enable-v2. ' +
      'Upgrade when etcdutl check v2store passes',
  },
  {
    of: [causes.WRONG_VERSION],
    record: /cannot be downgraded|invalid downgrade|cannot downgrade/,
    summary: 'The program is older than the version of the cluster',
    repair:
      'Run the version that the message names for the cluster, and pin the image or the package. To go back, ' +
      'use etcdctl downgrade from 3.6 on, or restore a snapshot from before the upgrade',
  },
  {
    of: [causes.DATA_DAMAGED],
    record: /removal of unknown|nodeToMember|removed all voters/,
    summary: 'The member lists in the log and the database of this member contradict each other',
    check: 'It ends in the same way at every start, after a member was removed or a backup was restored',
    repair:
      'Keep a copy of its data, and try the latest patch release, because several have corrected this. If it ' +
      'still fails, let recover run replace the member. If it is the last, restore a snapshot',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /conflicting environment variable/,
    summary: 'etcd is given the same setting as a flag and as an environment variable',
    repair:
      'Keep only one of them. The variable is often set in the EnvironmentFile of the unit, such as ' +
      '/etc/default/etcd',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /expected IP in URL for binding/,
    summary: 'A listen URL has no IP address',
    repair:
      'Use an IP address of the host, or 0.0.0.0, in --listen-peer-urls and --listen-client-urls. Names belong ' +
      'in the advertise URLs',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /ETCD_UNSUPPORTED_ARCH/,
    repair:
      'Set ETCD_UNSUPPORTED_ARCH to the architecture in the message. On arm64, etcd 3.5 and later do not need ' + 'it',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /member and proxy directories/,
    summary: 'The data directory has been used both by a member and by a proxy',
    repair:
      'Decide which this server is, by etcdctl member list, and move the other subdirectory out of the data ' +
      'directory',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /flag provided but not defined/,
    repair:
      'Remove or correct the flag in the message, because this version does not have it. etcd --help lists its ' +
      'flags',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /KeyFile and CertFile|must be provided for/,
    summary: 'An https URL is set without a certificate and its key',
    repair:
      'Set --cert-file and --key-file for client URLs, and --peer-cert-file and --peer-key-file for peer URLs, ' +
      'or use http',
  },
  {
    of: [causes.CERTIFICATE_WRONG],
    record: /does not match any of DNSNames/,
    summary: 'A peer calls from an address that its certificate does not have',
    repair:
      'Reissue its peer certificate with the address in the message, or let DNS resolve that address and a name ' +
      'in the certificate to each other. If the address is that of a NAT or a proxy, connect the peers directly',
  },
  {
    of: [causes.CERTIFICATE_WRONG],
    record: /incompatible key usage/,
    summary: 'A certificate is not issued for the way in which it is used',
    repair:
      'Reissue it with the extended key usages serverAuth and clientAuth. A member needs both in its peer and ' +
      'its server certificate, because it also calls itself',
  },
  {
    of: [causes.CERTIFICATE_EXPIRED],
    repair:
      'Find it with openssl x509 -noout -dates, among those of the server, the peers, the clients and the ' +
      'authority. Renew it, and restart what uses it. With kubeadm, run kubeadm certs renew all. k3s and RKE2 ' +
      'renew theirs at a restart',
  },
  {
    of: [causes.OTHER_CLUSTER],
    record: /[Cc]luster ID mismatch/,
    repair:
      'Find the member whose cluster id differs, with etcdctl endpoint status -w json. It was started with old ' +
      'data, with --initial-cluster-state new, or with another --initial-cluster or token. recover run shows ' +
      'what each cluster holds, and adds the other servers to the one that you keep. If the two are meant to be ' +
      'separate, keep both, and use etcdctl member remove in the one that still lists the other',
  },
  {
    of: [causes.MAJORITY_LOST],
    clues: ['peer…lookup …no such host'],
    summary: 'No leader can be elected, and the names of other voters cannot be resolved',
    repair:
      'Correct the DNS or /etc/hosts, and start the voters that are down. In Kubernetes, all pods must start ' +
      'together (podManagementPolicy Parallel), and the headless Service needs publishNotReadyAddresses. ' +
      'Recover from a survivor only if the others are gone for good',
  },
];
