// Messages of the operating system, of systemd and of Go's libraries, which the servers of all products pass on.
import * as causes from './causes.ts';
import * as logged from './log-causes.ts';
import {
  clientFault,
  fatal,
  fault,
  general,
  inStack,
  type KnownMessage,
  type LogRules,
  ofClient,
  peerDown,
} from './troubles.ts';

const FILES: readonly KnownMessage[] = [
  fatal('no space left on device', causes.DISK_FULL),
  fatal('disk quota exceeded', causes.DISK_FULL),
  fatal('not enough space on the disk', causes.DISK_FULL),
  fatal('read-only file system', causes.READ_ONLY_DISK),
  fatal('input/output error', logged.DISK_ERROR),
  fatal('I/O error, dev ', logged.DISK_ERROR),
  fatal('disk I/O error', logged.DISK_ERROR),
  fatal('database or disk is full', causes.DISK_FULL),
  general(fatal('transport endpoint is not connected', logged.DISK_ERROR)),
  fatal('structure needs cleaning', logged.DISK_ERROR),
  fatal('stale NFS file handle', logged.DISK_ERROR, logged.UNFIT_FILE_SYSTEM),
  fatal('stale file handle', logged.DISK_ERROR, logged.UNFIT_FILE_SYSTEM),
  fatal('no locks available', logged.UNFIT_FILE_SYSTEM),
  fatal('sync /…: invalid argument', logged.UNFIT_FILE_SYSTEM),
  fatal('.db: invalid argument', logged.UNFIT_FILE_SYSTEM),
  fatal('open ….hcl: permission denied', causes.SETTINGS_UNREADABLE),
  fatal('open /etc/….json: permission denied', causes.SETTINGS_UNREADABLE),
  fatal('open ….yml: permission denied', causes.SETTINGS_UNREADABLE),
  fatal('open ….yaml: permission denied', causes.SETTINGS_UNREADABLE),
  fatal('open …key…: permission denied', causes.KEY_UNREADABLE, causes.WRONG_OWNER),
  fatal('open …keyring: permission denied', causes.WRONG_OWNER, causes.WRONG_MODE),
  fatal('open …/…: permission denied', causes.WRONG_OWNER, causes.WRONG_MODE),
  fatal('mkdir …: permission denied', causes.WRONG_OWNER, causes.WRONG_MODE),
  fatal('stat /…: permission denied', causes.WRONG_OWNER, causes.WRONG_MODE),
  fatal('touch: …: Permission denied', causes.WRONG_OWNER, causes.WRONG_MODE),
  fatal('rename /…: permission denied', causes.WRONG_OWNER, causes.WRONG_MODE),
  fatal('remove /…: permission denied', causes.WRONG_OWNER, causes.WRONG_MODE),
  ...['unlinkat', 'chdir', 'chmod', 'readdirent', 'truncate'].map((call) =>
    fatal(`${call} /…: permission denied`, causes.WRONG_OWNER, causes.WRONG_MODE),
  ),
  ...['.db', '.wal', '.tmp'].map((ending) =>
    general(fatal(`${ending}: permission denied`, causes.WRONG_OWNER, causes.WRONG_MODE)),
  ),
  general(fatal('open …: Access is denied', causes.WRONG_OWNER)),
  fatal('cannot create directory …: Permission denied', causes.WRONG_OWNER, causes.WRONG_MODE),
  general(fatal('chmod …: operation not permitted', causes.WRONG_OWNER)),
  general(fatal('chown: …: Operation not permitted', causes.WRONG_OWNER)),
];

const PROCESS: readonly KnownMessage[] = [
  fatal('address already in use', causes.PORT_IN_USE),
  fatal('Only one usage of each socket address', causes.PORT_IN_USE),
  fatal('bind: cannot assign requested address', causes.BAD_SETTINGS, causes.ADDRESS_CHANGED),
  fatal("bind: can't assign requested address", causes.BAD_SETTINGS, causes.ADDRESS_CHANGED),
  fatal('bind: The requested address is not valid', causes.BAD_SETTINGS, causes.ADDRESS_CHANGED),
  fatal('bind: permission denied', causes.PRIVILEGED_PORT),
  fatal('Failed at step EXEC spawning …: Permission denied', causes.NOT_EXECUTABLE),
  fatal('Failed at step EXEC spawning …: No such file or directory', causes.UNIT_BLOCKED),
  general(fatal('status=203/EXEC', causes.NOT_EXECUTABLE, causes.UNIT_BLOCKED)),
  general(fatal('status=200/CHDIR', causes.UNIT_BLOCKED, causes.NOT_MOUNTED)),
  ...['205/LIMITS', '209/STDOUT', '213/SECUREBITS', '216/GROUP', '217/USER', '218/CAPABILITIES', '226/NAMESPACE'].map(
    (status) => general(fatal(`status=${status}`, causes.UNIT_BLOCKED)),
  ),
  general(fatal('Executable path is not absolute', causes.UNIT_BLOCKED)),
  general(fatal('has a bad unit file setting', causes.UNIT_BLOCKED)),
  general(fatal('.service is masked', causes.UNIT_BLOCKED)),
  general(fatal('ConditionFileNotEmpty=… was not met', causes.UNIT_BLOCKED)),
  general(fatal('unmet condition check (ConditionFileNotEmpty', causes.UNIT_BLOCKED)),
  fatal('Failed to load environment files', causes.UNIT_BLOCKED),
  general(fatal('exec format error', causes.NOT_EXECUTABLE)),
  general(fatal('yaml: line ', causes.BAD_SETTINGS)),
  general(fatal('error converting YAML to JSON', causes.BAD_SETTINGS)),
  general(fatal('error unmarshaling JSON: ', causes.BAD_SETTINGS)),
  ...['.hcl', '.yml', '.yaml'].map((ending) =>
    general(fatal(`${ending}: no such file or directory`, causes.BAD_SETTINGS)),
  ),
  fatal('flag provided but not defined', causes.BAD_SETTINGS),
  general(fatal('invalid value … for flag -', causes.BAD_SETTINGS)),
  fatal('runtime: out of memory', causes.OUT_OF_MEMORY),
  fatal('fatal error: out of memory', causes.OUT_OF_MEMORY),
  fatal('fatal error: runtime: cannot allocate memory', causes.OUT_OF_MEMORY),
  fatal('fatal error: pageAlloc: out of memory', causes.OUT_OF_MEMORY),
  general(fatal('cannot allocate memory', causes.OUT_OF_MEMORY)),
  general(fatal('error="out of memory', causes.OUT_OF_MEMORY)),
  general(fatal('The paging file is too small', causes.OUT_OF_MEMORY)),
  fatal('killed by the OOM killer', causes.OUT_OF_MEMORY),
  fatal("Failed with result 'oom-kill'", causes.OUT_OF_MEMORY),
  fatal('out of memory: Kill…process', causes.OUT_OF_MEMORY),
  fatal('OOMKilled', causes.OUT_OF_MEMORY),
  general(fatal('failed to create new OS thread', causes.OUT_OF_MEMORY)),
  fatal('oom-kill:constraint', causes.OUT_OF_MEMORY),
  fault('too many open files', causes.OUT_OF_FILES),
];

/** bbolt has found that its pages contradict each other. */
const BOLT: readonly KnownMessage[] = [
  ...['open database', 'open backend', 'start Raft', 'storage of type raft'].map((step) =>
    fatal(`${step}…invalid database`, causes.DATA_DAMAGED),
  ),
  general(fatal('invalid database', causes.DATA_DAMAGED)),
  fatal('freepages: failed to get all reachable pages', causes.DATA_DAMAGED),
  fatal('invalid freelist page', causes.DATA_DAMAGED),
  fatal('page … already freed', causes.DATA_DAMAGED),
  ...['invalid page allocation', 'misplaced bucket header', 'unexpected bucket header flag', 'zero-length old key'].map(
    (text) => fatal(`panic: …${text}`, causes.DATA_DAMAGED),
  ),
  fatal('Page expected to be: …, but self identifies as', causes.DATA_DAMAGED),
  fatal('panic: …invalid page type', causes.DATA_DAMAGED),
  fatal('panic: …has unexpected type/flags', causes.DATA_DAMAGED),
  fatal('panic: cannot free page 0 or 1', causes.DATA_DAMAGED),
  fatal('panic: …above high water mark', causes.DATA_DAMAGED),

  fatal('panic: …circular dependency occurred', causes.DATA_DAMAGED),
  fatal('panic: bolt.DB.meta(): invalid meta pages', causes.DATA_DAMAGED),
  fatal('panic: …inode has zero-length key', causes.DATA_DAMAGED),
  general(fatal('file size too small', causes.DATA_DAMAGED)),
  general(fatal('mmap too large', causes.DATA_DAMAGED, causes.OUT_OF_MEMORY)),
  general(fatal('signal SIGBUS: bus error', causes.DATA_DAMAGED, logged.DISK_ERROR)),
  // A crash in the code that walks the pages suggests damage, and does not prove it.
  ...['freelist', 'Cursor', 'node', 'Bucket).pageNode', 'DB).page', 'Tx).checkBucket'].map((type) =>
    inStack(fatal(`[running]:…bolt.(*${type}`, causes.DATA_DAMAGED, logged.DISK_ERROR)),
  ),
];

const TLS: readonly KnownMessage[] = [
  fatal('private key does not match public key', causes.KEY_WRONG),
  fatal('private key type does not match public key type', causes.KEY_WRONG),
  fatal('tls: failed to find … in key input', causes.KEY_WRONG),
  fatal('tls: failed to parse private key', causes.KEY_WRONG),
  fatal('found a certificate rather than a key', causes.KEY_WRONG),
  fatal('tls: failed to find … in certificate input', causes.CERTIFICATE_WRONG),
  ...['crt', 'pem', 'key'].map((ending) =>
    general(fatal(`.${ending}: no such file or directory`, causes.CERTIFICATE_WRONG, causes.BAD_SETTINGS)),
  ),
  fault('certificate has expired or is not yet valid', causes.CERTIFICATE_EXPIRED, causes.CLOCK_SKEW),
  fault('certificate has expired', causes.CERTIFICATE_EXPIRED),
  fault('certificate is expired', causes.CERTIFICATE_EXPIRED),
  fault(
    'certificate has expired or is not yet valid: current time … is before',
    causes.CLOCK_SKEW,
    causes.CERTIFICATE_EXPIRED,
  ),
  fault('tls: expired certificate', causes.CERTIFICATE_EXPIRED, causes.CLOCK_SKEW),
  fault('certificate signed by unknown authority', causes.CERTIFICATE_WRONG),
  fault('certificate is valid for …, not', causes.CERTIFICATE_WRONG),
  fault('certificate is not valid for any names', causes.CERTIFICATE_WRONG),
  fault('cannot validate certificate for', causes.CERTIFICATE_WRONG),
  fault('certificate specifies an incompatible key usage', causes.CERTIFICATE_WRONG),
  fault('certificate relies on legacy Common Name field', causes.CERTIFICATE_WRONG),
  general(fault('x509: ', causes.CERTIFICATE_WRONG)),
  fault("tls: client didn't provide a certificate", causes.CERTIFICATE_WRONG),
  fault('tls: certificate required', causes.CERTIFICATE_WRONG),
  fault('tls: unknown certificate', causes.CERTIFICATE_WRONG),
  fault('tls: bad certificate', causes.CERTIFICATE_WRONG, causes.CERTIFICATE_EXPIRED),
  fault('first record does not look like a TLS handshake', causes.TLS_MISMATCH),
  fault('server gave HTTP response to HTTPS client', causes.TLS_MISMATCH),
  fault('sent an HTTP request to an HTTPS server', causes.TLS_MISMATCH),
  fault('tls: oversized record received', causes.TLS_MISMATCH),
  fault('malformed HTTP response "\\x15\\x03', causes.TLS_MISMATCH),
  fault('tls: client offered only unsupported versions', causes.TLS_MISMATCH),
  fault('tls: protocol version not supported', causes.TLS_MISMATCH),
  fault('tls: no cipher suite supported by both', causes.TLS_MISMATCH),
  // From OpenSSL, in Python and curl.
  clientFault('certificate verify failed: certificate has expired', causes.CERTIFICATE_EXPIRED),
  clientFault('alert certificate expired', causes.CERTIFICATE_EXPIRED),
  clientFault('alert unknown ca', causes.CERTIFICATE_WRONG),
  clientFault('SSL certificate problem', causes.CERTIFICATE_WRONG),
  clientFault('certificate verify failed', causes.CERTIFICATE_WRONG),
  clientFault('alert bad certificate', causes.CERTIFICATE_WRONG, causes.CERTIFICATE_EXPIRED),
  clientFault('alert certificate required', causes.CERTIFICATE_WRONG),
  clientFault('wrong version number', causes.TLS_MISMATCH),
];

/** A product's own message says better whom the server has failed to reach. */
const NETWORK: readonly KnownMessage[] = [
  peerDown('dial tcp…lookup …: no such host', logged.NAME_UNRESOLVED, causes.MEMBER_DOWN),
  peerDown('dial tcp…lookup …: server misbehaving', logged.NAME_UNRESOLVED),
  peerDown('Temporary failure in name resolution', logged.NAME_UNRESOLVED),
  peerDown('Name or service not known', logged.NAME_UNRESOLVED),
  peerDown('dial tcp…lookup …: i/o timeout', logged.NAME_UNRESOLVED, causes.CUT_OFF),
  peerDown('dial tcp …: connection timed out', causes.CUT_OFF, causes.HOST_UNREACHABLE),
  peerDown('dial tcp …: i/o timeout', causes.CUT_OFF, causes.HOST_UNREACHABLE, causes.ADDRESS_CHANGED),
  peerDown('no route to host', causes.HOST_UNREACHABLE, causes.ADDRESS_CHANGED, causes.CUT_OFF),
  peerDown('network is unreachable', causes.CUT_OFF),
].map(general);

const GRPC: readonly KnownMessage[] = [
  ofClient('message larger than max', logged.REQUEST_TOO_LARGE),
  general(ofClient('target machine actively refused it', causes.UNREACHABLE)),
  ofClient('unsupported protocol scheme', logged.CLIENT_MISTAKE),
  ofClient('Error: unknown flag', logged.CLIENT_MISTAKE),
  ofClient('Error: unknown command', logged.CLIENT_MISTAKE),
  ofClient('too many colons in address', logged.CLIENT_MISTAKE),
  ofClient('malformed HTTP response', logged.WRONG_API, causes.TLS_MISMATCH),
];

/** They give the reason for a failure. */
export const SYSTEM_ERRORS: readonly KnownMessage[] = [...FILES, ...PROCESS, ...BOLT, ...TLS, ...NETWORK, ...GRPC];

/** They show only that a server has ended. */
export const FAILED_STARTS: readonly KnownMessage[] = [
  fatal('panic: ', causes.UNKNOWN),
  fatal('Failed at step', causes.START_FAILED),
  general(fatal("Failed with result 'exit-code'", causes.START_FAILED)),
  general(fatal('Start request repeated too quickly', causes.START_FAILED)),
  general(fatal('entered failed state', causes.START_FAILED)),
  general(fatal('code=exited, status=2/INVALIDARGUMENT', causes.START_FAILED)),
  general(fatal('code=exited, status=1/FAILURE', causes.START_FAILED)),
];

/** Stands for each record whose level is fatal, and that has no known message. */
export const UNEXPLAINED_END: KnownMessage = fatal('any other fatal error', causes.UNKNOWN);

/** Stands for the event `installed`, if that keeps being repeated. */
export const REPEATED_INSTALLS: KnownMessage = fault('one installed snapshot after another', causes.SNAPSHOT_LOOP);

export const SYSTEM_EVENTS: LogRules['events'] = {
  start: ['.service: Scheduled restart job'],
};
