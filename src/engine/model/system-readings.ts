// What the errors of the network and of Go's libraries say about a cause, whichever product passes them on.
import * as causes from './causes.ts';
import type { Reading } from './troubles.ts';

const SILENCE = /no route to host|dial tcp \S+ i\/o timeout|connection timed out/i;

/** A host that is off, a firewall and a changed address look the same to the caller. */
export function silentPeer(members: string, move: string): Reading {
  return {
    of: [causes.HOST_UNREACHABLE, causes.CUT_OFF],
    record: SILENCE,
    summary: 'Nothing answers at the address that is called, and the log does not show why',
    check: 'nc -vz <address> <port> fails on the host that has logged it',
    repair:
      'Log in to the machine that should have that address. If it is off, start it. If ip addr shows another ' +
      `address than ${members}, ${move}. ` +
      'If the address is right and ss -ltn shows the port, open it in the firewalls. If the machine is gone for ' +
      'good, remove its member',
  };
}

/** The same, if no leader can be elected. `clues` are the records of a call to a peer that gets no answer. */
export function silentVoters(clues: readonly string[]): Reading[] {
  const reading = {
    of: [causes.MAJORITY_LOST],
    summary: 'No leader can be elected, because other voters do not answer at their recorded addresses',
    check: 'nc -vz <address> <port> fails on the host that has logged it',
    repair:
      'Start the voters that are down. If ip addr on their hosts shows other addresses than the log, give them ' +
      'back the old ones, or let recover run record the new ones. ' +
      'If the addresses are right, open the peer port in the firewalls. Recover from a survivor only if the ' +
      'others are gone for good',
  };
  return [
    { ...reading, record: SILENCE },
    { ...reading, clues },
  ];
}

const NO_CLIENT_CERTIFICATE = /didn't provide a certificate|certificate required/i;
const REFUSED_CERTIFICATE = /remote error: (?:tls: )?bad certificate|alert bad certificate/i;
const UNKNOWN_AUTHORITY = /unknown authority|unknown certificate authority|unknown ca\b/i;
const MISSING_NAME = /certificate is valid for|any IP SANs|not valid for any names/i;

/** The names of the settings with which the clients and servers of a product are given their certificates. */
export function certificateReadings(names: { pair: string; authority: string; reissue: string }): Reading[] {
  const of = [causes.CERTIFICATE_WRONG];
  return [
    {
      of,
      record: /no such file or directory|cannot find the (?:file|path)/,
      summary: 'A certificate or a key that the settings name does not exist',
      check: 'ls fails for that path where the program runs. A relative path starts in its working directory',
      repair: 'Put the file there, mount it into the container, or correct the path, and start the program again',
    },
    {
      of,
      record: /failed to find any PEM data/,
      summary: 'A setting for a certificate or a key does not lead to text in PEM format',
      check: 'The file is empty or in another format, or a setting that takes the text itself holds a path',
      repair: 'Name a PEM file in a setting that takes a path, and start the program again',
    },
    {
      of,
      record: /parent certificate cannot sign/,
      summary: 'The certificate of the authority is not allowed to sign others',
      check: 'openssl x509 -noout -ext basicConstraints,keyUsage does not show CA:TRUE and Certificate Sign for it',
      repair: `Reissue the certificate of the authority with both, give it to each side (${names.authority}), and restart`,
    },
    {
      of,
      record: NO_CLIENT_CERTIFICATE,
      summary: 'The server demands a client certificate, and the caller has sent none',
      check: 'The caller has no certificate in its settings, or one from an authority that the server does not list',
      repair: `Give the caller a certificate from the authority that the server trusts: ${names.pair}`,
    },
    {
      of,
      record: REFUSED_CERTIFICATE,
      summary: 'The other side has refused the handshake, because a certificate is missing or not accepted',
      check: 'The log of the other side gives the reason at the same time',
      repair:
        'If a client has logged it, give it a certificate for client authentication from the authority that the ' +
        `server trusts: ${names.pair}. ` +
        `If a server has logged it, let the caller trust its authority (${names.authority}), and call it by a name ` +
        'in its certificate',
    },
    {
      of,
      record: UNKNOWN_AUTHORITY,
      summary: 'A certificate comes from an authority that the other side does not trust',
      check: 'openssl verify -CAfile <authority> <certificate> fails',
      repair:
        `Give the side that checks it the authority that issued it (${names.authority}), or reissue it from the ` +
        'authority of the cluster. Restart what you changed',
    },
    {
      of,
      record: MISSING_NAME,
      summary: 'The certificate of the server lacks the name or the address by which it is called',
      check: 'openssl x509 -noout -ext subjectAltName does not list the name in the message',
      repair:
        'Call the server by a name that its certificate has, or reissue that with the missing name ' +
        `(${names.reissue}) and restart the server`,
    },
  ];
}

export const SYSTEM_READINGS: readonly Reading[] = [
  ...certificateReadings({
    pair: 'its settings for a certificate and a key',
    authority: 'its setting for the CA file',
    reissue: 'as a subject alternative name',
  }),
  silentPeer('the member list', 'give it back the old one, or let the cluster learn the new one'),
  {
    of: [causes.BAD_SETTINGS],
    record: /bind: .*requested address/i,
    summary: 'The server is told to listen on an address that its host does not have',
    check: 'ip addr does not list the address in the message',
    repair:
      'If the address of the host has changed, give it back the old one, or put the new one into the settings ' +
      'and let the cluster learn it. ' +
      'If it is a public or floating address, listen on 0.0.0.0 and only advertise it. If it appears late, start ' +
      'the server after network-online.target',
  },
  {
    of: [causes.READ_ONLY_DISK],
    record: /mkdir |chown|cannot create directory/,
    summary: 'The server is told to write to a path that is read-only for it',
    repair:
      'Correct the path in its settings, or make it writable: with a volume in a container, and with ReadWritePaths ' +
      'in a unit that has ProtectSystem. If dmesg shows that the disk was remounted after errors, repair that first',
  },
  {
    of: [causes.UNKNOWN],
    record: /^Error\b/,
    isForLogAlone: true,
    summary: 'A command has failed, and the reason is not known',
    repair: 'Read the quoted error, and correct what it names. It does not show that a server has failed',
  },
];
