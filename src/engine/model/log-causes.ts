// The causes that any product can have, and that only a log shows.
import type { Cause } from './troubles.ts';

export const NAME_UNRESOLVED: Cause = {
  id: 'name-unresolved',
  summary: 'The name of a server cannot be resolved',
  check: 'A lookup of the name in the message fails on the host that has logged it. A pod that is down has no name',
  repair:
    'Correct the name, or the DNS or /etc/hosts. In Kubernetes, check that the pod runs, ' +
    'and that its headless Service publishes addresses that are not ready',
  returns: 'itself',
};

export const DISK_ERROR: Cause = {
  id: 'disk-error',
  summary: 'The disk fails to read or write',
  check: 'The kernel log reports errors for the device, or a network volume has been disconnected',
  repair: 'Repair or reattach the volume, keep a copy of the data, and start the server',
  returns: 'restart',
};

export const UNFIT_FILE_SYSTEM: Cause = {
  id: 'unfit-file-system',
  summary: 'The file system does not support what the database needs',
  check:
    'The data is on a network share or on a folder shared with a virtual machine, which cannot map, lock or sync it',
  repair: 'Stop the server, copy its data to a local file system or a block volume, and start it there',
  returns: 'restart',
};

export const CANNOT_CATCH_UP: Cause = {
  id: 'cannot-catch-up',
  summary: 'A member is behind, and the transfer of a snapshot to it fails',
  check: 'The leader sends it one snapshot after another. Its own log says why they fail',
  repair: 'Give the member enough time, bandwidth and disk space for a snapshot, and do not restart it meanwhile',
  returns: 'itself',
};

export const OVERLOADED: Cause = {
  id: 'overloaded',
  summary: 'The server gets more requests or connections than it accepts',
  check: 'Its metrics show which clients send them. A slow disk has the same effect',
  repair: 'Slow down the clients that cause the load, or raise the limit that the message names',
  returns: 'itself',
};

export const REQUEST_TOO_LARGE: Cause = {
  id: 'request-too-large',
  summary: 'A request or an answer is larger than the limit',
  check: 'Smaller requests work. The message names the limit',
  repair: 'Split the value or read it in pages, or raise that limit on the servers and the client',
  returns: 'itself',
};

export const WRONG_API: Cause = {
  id: 'wrong-api',
  summary: 'The client uses a port or a version of the API that the server does not offer',
  check: 'Something answers at the address, but not in the protocol that the client expects',
  repair:
    'Point the client at the client port, and let it use the current API. ' +
    'For Patroni with etcd 3.4 or later, name the section etcd3 and set enable-grpc-gateway in etcd',
  returns: 'itself',
};

export const BAD_SNAPSHOT_FILE: Cause = {
  id: 'bad-snapshot-file',
  summary: 'The file to restore is not a whole snapshot',
  check: 'It was cut off, or is a copy of a database file, which has no checksum. snapshot verify examines it',
  repair: 'Keep the file, and use another snapshot if there is one. Leave the data of the servers as it is',
  returns: 'itself',
};

export const CLIENT_MISTAKE: Cause = {
  id: 'client-mistake',
  summary: 'The command or the settings of a client do not fit the cluster',
  check: 'The message names what was refused, and other requests work',
  repair: 'Correct the command, its flags or its environment variables. The cluster itself needs no repair',
  returns: 'itself',
};
