// Messages of the operating system, of systemd and of Go's libraries, which the servers of all products pass on.
import * as causes from './causes.ts';
import { fatal, fault, type KnownMessage, symptom } from './troubles.ts';

/** They give the reason for a failure, so they come before a product's own messages. */
export const SYSTEM_ERRORS: readonly KnownMessage[] = [
  fatal('no space left on device', causes.DISK_FULL),
  fatal('read-only file system', causes.READ_ONLY_DISK),
  fatal('address already in use', causes.PORT_IN_USE),
  fatal('bind: cannot assign requested address', causes.BAD_SETTINGS, causes.ADDRESS_CHANGED),
  fatal('bind: permission denied', causes.PRIVILEGED_PORT),
  fatal('Failed at step EXEC spawning …: Permission denied', causes.NOT_EXECUTABLE),
  fatal('open ….hcl: permission denied', causes.SETTINGS_UNREADABLE),
  fatal('open /etc/….json: permission denied', causes.SETTINGS_UNREADABLE),
  fatal('open ….y…ml: permission denied', causes.SETTINGS_UNREADABLE),
  fatal('open …key…: permission denied', causes.KEY_UNREADABLE, causes.WRONG_OWNER),
  fatal('open …/…: permission denied', causes.WRONG_OWNER, causes.WRONG_MODE),
  fatal('mkdir …: permission denied', causes.WRONG_OWNER, causes.WRONG_MODE),
  fatal('stat /…: permission denied', causes.WRONG_OWNER, causes.WRONG_MODE),
  fatal('private key does not match public key', causes.KEY_WRONG),
  fatal('tls: failed to find … in key input', causes.KEY_WRONG),
  fatal('found a certificate rather than a key', causes.KEY_WRONG),
  fatal('invalid database', causes.DATA_DAMAGED),
  fatal('freepages: failed to get all reachable pages', causes.DATA_DAMAGED),
  fatal('invalid freelist page', causes.DATA_DAMAGED),
  fatal('page … already freed', causes.DATA_DAMAGED),
  fatal('runtime: out of memory', causes.OUT_OF_MEMORY),
  fatal('killed by the OOM killer', causes.OUT_OF_MEMORY),
  fault('too many open files', causes.OUT_OF_FILES),
  fault('certificate has expired or is not yet valid', causes.CERTIFICATE_EXPIRED, causes.CLOCK_SKEW),
  fault('certificate signed by unknown authority', causes.CERTIFICATE_WRONG),
  fault('certificate is valid for …, not', causes.CERTIFICATE_WRONG),
  fault('cannot validate certificate for', causes.CERTIFICATE_WRONG),
  fault('certificate specifies an incompatible key usage', causes.CERTIFICATE_WRONG),
  fault('tls: bad certificate', causes.CERTIFICATE_WRONG, causes.CERTIFICATE_EXPIRED),
  fault('first record does not look like a TLS handshake', causes.TLS_MISMATCH),
  fault('server gave HTTP response to HTTPS client', causes.TLS_MISMATCH),
  symptom('dial tcp …: i/o timeout', causes.CUT_OFF, causes.HOST_UNREACHABLE, causes.ADDRESS_CHANGED),
  symptom('no route to host', causes.HOST_UNREACHABLE, causes.ADDRESS_CHANGED, causes.CUT_OFF),
];

/** They show only that a server has ended, so they come last. */
export const FAILED_STARTS: readonly KnownMessage[] = [
  fatal('panic: ', causes.START_FAILED),
  fatal('Failed at step', causes.START_FAILED),
  fatal("Failed with result 'exit-code'", causes.START_FAILED),
  fatal('Start request repeated too quickly', causes.START_FAILED),
];
