// What the words of the Raft library add to a cause, in Consul, Nomad and Vault.
import * as causes from '../../../model/causes.ts';
import * as logged from '../../../model/log-causes.ts';
import { silentPeer, silentVoters } from '../../../model/system-readings.ts';
import type { Reading } from '../../../model/troubles.ts';
import * as own from '../causes.ts';

/** They show that a peer is really out of reach, and not only late. */
const FAILED_CALLS = ['dial tcp', 'connection refused', 'no route to host', 'no such host'];

const TUNING = {
  consul: { multiplier: 'performance.raft_multiplier', trailingLogs: 'raft_trailing_logs' },
  nomad: { multiplier: 'server.raft_multiplier', trailingLogs: 'server.raft_trailing_logs' },
  vault: { multiplier: 'performance_multiplier', trailingLogs: 'trailing_logs' },
};

const RECOVERY_READINGS: readonly Reading[] = [
  {
    of: [causes.RECOVERY_LEFTOVER],
    record: /no initial state/,
    summary: 'There is a peers.json, but no Raft data to recover',
    check: 'The server is new, its data was removed, or its data disk is not mounted',
    repair:
      'If the server should have data, mount its disk or correct its data directory. Otherwise take peers.json ' +
      'away and let it join. Use that file only on servers that have data',
  },
  {
    of: [causes.RECOVERY_LEFTOVER],
    record: /delete peers\.json/,
    summary: 'The server may not remove peers.json',
    repair: "Move the file away, give the directory raft to the server's user, and start the server",
  },
  {
    of: [causes.ADDRESS_CHANGED, own.NAME_CONFLICT],
    record: /peers\.json.*(?:at least one voter|found duplicate)/,
    causes: [causes.RECOVERY_LEFTOVER],
    summary: 'The file peers.json lists no voter, or lists an id or an address twice',
    repair:
      'List each server once, with its own id and address, and with "non_voter": false for the voters. Put the ' +
      'same file on all stopped servers, and start them',
  },
];

/** For answers that come late or not at all, while no connection is refused. */
function delayReadings(multiplier: string): Reading[] {
  const late = {
    unless: FAILED_CALLS,
    check: 'All servers run, and the messages coincide with peaks of disk latency, CPU use or packet loss',
    repair:
      'Check that the other servers run. If they do, look for a slow disk, a lack of CPU or memory, and packet ' +
      `loss, on the leader too. Give them faster machines or less load, and raise ${multiplier} if the delays ` +
      'cannot be avoided. Remove no member that is only slow',
  };
  const summary = 'The servers do not answer each other in time';
  return [
    {
      ...late,
      summary,
      of: [causes.MEMBER_DOWN],
      record: /raft: failed to contact/i,
      clues: ['since we have a leader', 'has newer term'],
      causes: [causes.SLOW_DISK, causes.CUT_OFF, causes.MEMBER_DOWN],
    },
    {
      ...late,
      summary,
      of: [causes.MEMBER_DOWN, causes.MAJORITY_LOST],
      record: /raft.*(?:read|write) tcp .*i\/o timeout/,
      causes: [causes.NO_ANSWER, causes.SLOW_DISK, causes.CUT_OFF],
    },
    {
      ...late,
      summary: 'A member does not answer the leader in time, because it is slow or down',
      of: [causes.MEMBER_DOWN],
      record: /raft: failed to contact/i,
    },
    {
      ...late,
      summary: 'The leader has lost contact with the others, which are slow or down',
      of: [causes.MAJORITY_LOST],
      record: /failed to contact quorum|heartbeat timeout/i,
      clues: ['raft: failed to contact'],
    },
    { ...late, of: [causes.SLOW_DISK], record: /leadership lost while|timed out enqueuing|leadership immediately/ },
  ];
}

function membershipReadings(raft: string, advertise: string): Reading[] {
  return [
    {
      of: [causes.MEMBER_REMOVED],
      record: /Remote peer 127\.\S+ does not have local node (?!127\.)/,
      causes: [causes.BAD_SETTINGS],
      summary: 'Another server advertises a loopback address, at which its peers cannot reach it',
      check: 'The member list shows that address for one server',
      repair: `Set ${advertise} on that server to the address of its host, and restart it. Leave this server as it is`,
    },
    {
      of: [causes.MEMBER_REMOVED],
      record: /stable configuration/,
      clues: ['4647', '8300'].map((port) => `initial configuration…:${port} Address:`),
      causes: [own.NOT_A_VOTER, causes.MEMBER_REMOVED],
      summary:
        'Raft lists the servers under their addresses, as protocol 2 did, and the server does not find its own id',
      check: 'It was upgraded to Raft protocol 3, or its address has changed',
      repair:
        'If no server has a leader, keep the data, and write a peers.json with the id from the file node-id and the ' +
        'address of each server, as recover run does. Otherwise join it again',
    },
    {
      of: [causes.MEMBER_REMOVED],
      record: /stable configuration/,
      summary: 'The Raft configuration of the server does not list it as a voter',
      check: 'Its line "initial configuration" lacks its id, because it has left, was removed, or has a new id',
      repair:
        'Join it again if the others have a leader. If none has, keep all data, and let recover run write a ' +
        'peers.json with the current ids and addresses',
    },
    {
      of: [causes.ADDRESS_CHANGED],
      record: /at least one voter/i,
      summary: 'The only voter cannot be removed, which the leader tries when its own address or id has changed',
      check: `${raft} list-peers shows another address or id than the server has now`,
      repair:
        'Give it back the recorded address, or let recover run record the new one in peers.json. Pin the address ' +
        `with ${advertise}. If the only server was just told to leave, nothing needs repair`,
    },
    {
      of: [causes.ADDRESS_CHANGED],
      record: /duplicate address in configuration/,
      summary: 'A server joins from an address that Raft has recorded under another id',
      check: `${raft} list-peers shows that address with another id than the server has now`,
      repair:
        `If it has replaced a server, remove the old id with ${raft} remove-peer, and join it again. Otherwise give ` +
        `each server its own address in ${advertise}`,
    },
    {
      of: [causes.MEMBER_DOWN],
      record: /(?:heartbeat|appendEntries) to/i,
      clues: ['Could not find address for server id'],
      summary: 'Raft lists a server id that no live server has',
      check: `${raft} list-peers shows that id without a name`,
      repair:
        `Start that server. If it was replaced, remove the old id with ${raft} remove-peer, or with recover run if ` +
        'there is no leader. Keep the data directory on a lasting volume, because it holds the id',
    },
    {
      of: [logged.CLIENT_MISTAKE],
      record: /not found in the Raft configuration/,
      summary: 'Raft has no member with the address or the id that the command names',
      repair: `Copy the id from ${raft} list-peers. If the server is not listed there, it has been removed already`,
    },
    {
      of: [causes.MAJORITY_LOST, causes.MEMBER_DOWN],
      record: /(?:requestVote RPC|(?:heartbeat|appendEntries) to).*(?:\bEOF|reset by peer)/i,
      unless: FAILED_CALLS,
      summary: 'Another server accepts the Raft connection, and then closes it',
      check: 'The log of that server gives the reason at the same time',
      repair:
        'Start that server if it has just ended. If it runs, give both the same TLS settings and authority, and ' +
        'check that the recorded address leads to its peer port without a proxy',
    },
  ];
}

/** `advertise` is the setting for the address that a server gives to the others. */
export function raftReadings(program: keyof typeof TUNING, advertise: string): Reading[] {
  const raft = `${program} operator raft`;
  const { multiplier, trailingLogs } = TUNING[program];
  return [
    ...RECOVERY_READINGS,
    {
      of: [causes.MAJORITY_LOST],
      clues: ['Duplicate RequestVote from candidate'],
      causes: [causes.ADDRESS_CHANGED, causes.MAJORITY_LOST],
      summary: 'The server seems to ask itself for a vote, because its configuration lists it under a second address',
      check: `${raft} list-peers lists two addresses of the same host`,
      repair:
        `Pin one address with ${advertise}. If it is listed twice, let recover run write a peers.json that lists ` +
        'each server once. Otherwise start the voters that are down',
    },
    {
      of: [causes.MAJORITY_LOST],
      clues: ['4647', '8201', '8300'].map((port) => `requestVote RPC…dial tcp 127.0.0.1:${port}`),
      unless: ['Node at 127.'],
      causes: [own.ADVERTISES_LOOPBACK, causes.MAJORITY_LOST],
      summary: 'No leader can be elected, because a voter is recorded with a loopback address',
      check: 'The servers are on different hosts, and one has first started without an address to advertise',
      repair:
        `If all servers share one host, start that voter. Otherwise set ${advertise} on each to its own address, ` +
        'and let recover run record the addresses in peers.json',
    },
    {
      of: [causes.MAJORITY_LOST],
      record: /no such host|server misbehaving/,
      causes: [causes.MAJORITY_LOST, logged.NAME_UNRESOLVED],
      summary: 'No leader can be elected, because the names of other voters cannot be resolved',
      check: 'getent hosts <name> fails where the server runs. The name of a pod exists only while the pod does',
      repair:
        'Start the voters that are down, and repair their DNS records. A headless Service needs ' +
        'publishNotReadyAddresses. If the names have changed for good, let recover run record the new ones',
    },
    {
      of: [causes.RECOVERY_LEFTOVER, causes.BAD_SETTINGS],
      record: /parse peers\.json.*object into Go value of type string/,
      causes: [causes.RECOVERY_LEFTOVER],
      summary: 'The file peers.json has the format of Raft protocol 3, and the server uses protocol 2',
      check: 'It lists objects, and the server has raft_protocol = 2 or a version with that default',
      repair:
        'For a recovery, write it as an array of addresses with the peer port, such as ["<address>:<port>"]. ' +
        'Otherwise take it away. Then start the server',
    },
    {
      of: [causes.RECOVERY_LEFTOVER, causes.BAD_SETTINGS],
      record: /parse peers\.json/,
      causes: [causes.RECOVERY_LEFTOVER],
      summary: 'The file peers.json cannot be used',
      check: 'It is not a JSON array of objects with id and address, which Raft protocol 3 needs',
      repair:
        'For a recovery, list each server with its id and its address with the peer port, or let recover run ' +
        'write the file. Otherwise take it away. Then start the server',
    },
    {
      of: [causes.MAJORITY_LOST],
      record: /\{Voter \S+ (?:10\.0\.2\.15|172\.17\.0\.1):/,
      causes: [causes.ADDRESS_CHANGED, causes.MAJORITY_LOST],
      summary: 'No leader can be elected, and a voter is recorded with a default address of VirtualBox or Docker',
      check: 'Several hosts have that same address, on the NAT interface or on docker0',
      repair:
        `Start the voters that are down. If the address is wrong, set ${advertise} on each server to the address ` +
        'at which the others reach it. Raft keeps the old address, so let recover run record the new ones in ' +
        'peers.json',
    },
    ...delayReadings(multiplier),
    ...membershipReadings(raft, advertise),
    ...silentVoters(
      ['no route to host', 'i/o timeout', 'connection refused'].map((error) => `requestVote RPC…dial tcp…${error}`),
    ),
    { of: [causes.CUT_OFF], record: /stable configuration or a non-voter/, causes: [own.NOT_A_VOTER, causes.CUT_OFF] },
    silentPeer(
      `${raft} list-peers`,
      `correct ${advertise}, remove the old address with ${raft} remove-peer, and join it again`,
    ),
    {
      of: [logged.CANNOT_CATCH_UP],
      record: /sync |rename /,
      summary: 'A member cannot store the snapshot that the leader sends',
      repair:
        'Correct the error of the file system that its own log names. On Windows, upgrade the server, because old ' +
        'versions cannot sync a directory',
    },
    {
      of: [logged.CANNOT_CATCH_UP],
      record: /rejected/,
      summary: 'A member refuses the snapshot that the leader sends',
      check: 'Its own log says why it cannot store or restore the snapshot',
      repair:
        'Compare the versions, and upgrade the member if it is older than the leader. Otherwise correct the error ' +
        'in its log, such as a full disk',
    },
    {
      of: [logged.CANNOT_CATCH_UP],
      record: /snapshot/i,
      repair:
        'Check in the log of that member that it has the disk space and memory for a snapshot, and do not restart ' +
        'it meanwhile. If the transfer stalls, check the bandwidth and the MTU of the link. If it installs one ' +
        `snapshot after another, raise ${trailingLogs} on the leader`,
    },
    {
      of: [causes.SNAPSHOT_LOOP],
      repair:
        `Raise ${trailingLogs} on all servers, to several times the entries that are written during one transfer. ` +
        'It counts on the leader, and takes a restart unless that release reloads it. A pause of the writes also ' +
        'lets the follower catch up. Restarting or replacing the follower does not help',
    },
    {
      of: [causes.WRONG_VERSION],
      record: /failed to apply request|Unrecognized (?:snapshot|msg) type/,
      summary: 'The data has a kind of record that this program does not know',
      check: 'A newer version or an Enterprise build has led the cluster, or has written the snapshot',
      repair:
        'Run that version and edition on this server too, and keep its data. To downgrade, restore a snapshot ' +
        'from before the upgrade, which loses all later writes',
    },
    {
      of: [logged.WRONG_API],
      record: /unknown rpc type/,
      summary: 'The Raft port gets something that is not a Raft request',
      check: 'Type 71 or 80 is the start of an HTTP request, and 22 that of a TLS handshake',
      repair:
        'Point clients, health checks and scrapers at the HTTP port. If the sender is a server, give all servers ' +
        'the same TLS settings and version',
    },
    {
      of: [logged.CLIENT_MISTAKE],
      record: /cannot take snapshot now/,
      summary: 'No snapshot can be taken, because nothing was written since the members last changed',
      check: 'The message names two indexes that are close to each other',
      repair: 'Write any value, and take the snapshot again',
    },
    {
      of: [causes.WRONG_VERSION],
      record: /can't find (?:method|service)/,
      causes: [causes.MIXED_VERSIONS],
      summary: 'A server is asked for something that its older version does not have',
      repair:
        'Upgrade the servers that are called. Servers come before clients, and the primary datacenter or region ' +
        'before the others',
    },
    {
      of: [causes.START_FAILED, causes.RECOVERY_LEFTOVER],
      causes: [causes.START_FAILED, causes.WRONG_VERSION, causes.DATA_DAMAGED],
      record: /any (?:of the available|existing) snapshots/,
      summary: 'The server can load none of its snapshots',
      repair:
        'Read the error for each snapshot above this line. After a change of version, run the version that wrote ' +
        'them. If they are damaged, use recover run, which keeps a copy',
    },
    {
      of: [causes.MAJORITY_LOST],
      record: /Election timeout reached|heartbeat timeout/i,
      unless: FAILED_CALLS,
      summary: 'The server finds no leader, and the log does not show why',
      check: 'Its line "initial configuration" lists voters of which half or more do not answer',
      repair:
        'Compare the voters in its line "initial configuration" with the servers that run. Start those that are ' +
        'down, and open the peer port in both directions. If it lists old addresses or servers that are gone for ' +
        'good, use recover run, which writes peers.json. If leaders come and go, check the disks and the CPU, and ' +
        `raise ${multiplier}`,
    },
    {
      of: [causes.MEMBER_DOWN],
      repair:
        `Start it. If it runs, compare its address with ${raft} list-peers. If it is gone or has moved, remove the ` +
        `old entry with ${raft} remove-peer`,
    },
  ];
}
