// The mistakes in flags, units and configuration files with which a member of etcd does not start.
import * as causes from '../../../model/causes.ts';
import type { Reading } from '../../../model/troubles.ts';

export const SETTINGS_READINGS: readonly Reading[] = [
  {
    of: [causes.BAD_SETTINGS],
    record: /is not a valid flag/,
    summary: 'The command line of etcd has a word that belongs to no flag',
    check: 'ExecStart, or the command of the container, has the quoted word',
    repair:
      'Look at what precedes the quoted word. If it is a value, a variable before it is empty, a list has a space, ' +
      'or a switch lacks its equals sign (--client-cert-auth=true). If it is a backslash or a line of the unit, ' +
      'correct the backslashes at the ends of the lines of ExecStart, and run systemctl daemon-reload. If it is a ' +
      'program, the entrypoint of the image already runs etcd, so pass only flags',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /advertise-client-urls is required/,
    summary: 'The member listens for clients, and has no URL to advertise to them',
    repair: 'Set --advertise-client-urls, or ETCD_ADVERTISE_CLIENT_URLS, to a URL at which clients reach this member',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /multiple discovery or bootstrap/,
    summary: 'More than one way to find the first members is set',
    repair:
      'Keep only one of initial-cluster, discovery and discovery-srv, also among the ETCD_ variables of the unit. ' +
      'In the configuration file of an old release, set initial-cluster to an empty string, because it has a ' +
      'default',
  },
  {
    of: [causes.BAD_SETTINGS, causes.WRONG_JOIN_SETTINGS],
    record: /URL scheme must be|URL address does not have|URL must not contain|first path segment in URL/,
    causes: [causes.BAD_SETTINGS],
    summary: 'A URL in the settings of etcd is incomplete or malformed',
    repair:
      'Write each URL as http://host:port or https://host:port without a final slash, and separate several with ' +
      'commas and no spaces. Each entry of --initial-cluster is name=URL. If the quoted URL lacks a part or has ' +
      'quotes in it, correct the variable or the template that fills it',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /expected IP in URL for binding \(https?:\/\/[:$]/,
    summary: 'A listen URL has no host, because a variable was empty or was not expanded',
    repair:
      'Put an IP address of the host into the listen and advertise URLs. If a script has written the unit, set its ' +
      'variable for the address, write the unit again, and run systemctl daemon-reload',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /(?:verify|verifying) flags.*(?:YAML|yaml: line|unmarshaling JSON)/,
    summary: 'The file in --config-file is not the YAML that etcd expects',
    repair:
      'Write it as lines of the form name: value, with the names of the flags. A list of URLs is one string with ' +
      'commas, and auto-compaction-retention needs quotes. A file with lines such as ETCD_NAME=... belongs in the ' +
      'EnvironmentFile of the unit instead of --config-file',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /--election-timeout|--heartbeat-interval/,
    summary: 'The election timeout and the heartbeat interval do not fit',
    repair:
      'Give both in milliseconds, with the same values on all members. --election-timeout must be at least five ' +
      'times --heartbeat-interval, and at most 50000',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /not defined: -+(?:peer-)?ca-file/,
    summary: 'etcd 3.4 and later no longer have this flag',
    repair:
      'Replace --ca-file with --trusted-ca-file and --client-cert-auth, and --peer-ca-file with ' +
      '--peer-trusted-ca-file and --peer-client-cert-auth',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /not defined: -+(?:enable-v2|proxy)\b|v2 http proxy/,
    summary: 'etcd 3.6 and later have neither the v2 API nor its proxy',
    repair: 'Remove the flag, and let the clients use the v3 API. Stay on 3.5 for as long as a client needs v2',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /invalid value .?"tcp:\/\/.* for ETCD_/,
    summary: 'A variable that Kubernetes or Docker derives from the name of a service collides with a setting of etcd',
    repair: 'Set enableServiceLinks to false in the pod, or rename the service or the link',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /selfSignedCertValidity/,
    repair:
      'Set self-signed-cert-validity to a number of years. With a configuration file, etcd 3.5.0 ignores it and ' +
      'needs an upgrade',
  },
  {
    of: [causes.UNKNOWN],
    clues: ['atomic/64bit_arm.go', 'atomic/asm_386.s', 'unaligned 64-bit atomic operation'],
    summary: 'etcd has crashed on a 32-bit platform, which it does not fully support',
    repair:
      'Run a 64-bit build on a 64-bit system, or try the latest release. The crash does not show that the data is ' +
      'damaged',
  },
  {
    of: [causes.START_FAILED],
    record: /etcd\S*\.service/,
    isForLogAlone: true,
    repair:
      'Read the last records of etcd itself with journalctl -u etcd --no-pager -n 100, because those of systemd ' +
      'give no reason. If there are none, run the command of ExecStart by hand as the user of the unit. Correct ' +
      'what it names, and run systemctl reset-failed before the next start',
  },
  {
    of: [causes.PORT_IN_USE],
    record: /:(?:2379|238[01]|4001|7001): bind/,
    summary: 'A port of etcd is already taken',
    repair:
      'Find the process with ss -ltnp. It is usually another etcd, from the service that the package has started, a ' +
      'container or a static pod: stop it if it is not needed, or give this member other ports. If there is none, ' +
      'the listen URLs overlap: 0.0.0.0 already includes 127.0.0.1, and peers and clients need different ports',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /listen tcp.*lookup /,
    summary: 'A listen URL has a name that cannot be resolved',
    repair:
      'Use an IP address of the host, or 0.0.0.0, in --listen-peer-urls and --listen-client-urls. Listen only ' +
      'where untrusted hosts cannot connect, unless callers have to authenticate',
  },
];
