import { type HostRules, type ServerProfile, serverProgram, typedValue } from '../../model/host-rules.ts';

const server: ServerProfile = {
  kind: 'native',
  programs: [
    serverProgram('raft-inspector', {
      subcommand: 'start',
      script: /(?:^|\/)raft-inspector\/(?:bin|dist)\/\S+\.js$/,
      configFiles: 'self-contained',
    }),
  ],
  isLibrary: true,
  account: null,
  usualDataDirs: [],
  usualPorts: [],
  logDirectory: null,
  wrongModeEffect: null,
  timing: { wantedSyncMs: 10, worstSyncMs: 100, heartbeatMs: 100, electionMs: 1000 },
  installation: {
    manifests: [],
    usualSettings: ['/etc/raft-member/member.yaml', '/etc/raft-inspector/node.yaml', '/etc/raft-inspector/member.yaml'],
    recognises: (settings) => settings.has('cluster-id') && settings.has('listen'),
    isMember: () => true,
    memberFiles: () => null,
    databases: ['raft/data.mdb'],
    versionArguments: ['--version'],
    // A setting is named as in the file, with dots between the levels.
    inFile: (name, value) => ({
      path: name.split('.'),
      value: ['generation', 'join', 'insecureLoopback'].includes(name) ? typedValue(value) : value,
      isMerged: false,
    }),
  },
};

export const host: HostRules = {
  servers: [server],
  settingNames: {
    name: ['id'],
    clientAddresses: ['advertise', 'listen'],
    ca: ['ca'],
    cert: ['cert'],
    key: ['key'],
  },
  lists: [],
  switches: ['join'],
  addNestedSettings(settings, document) {
    // The file lists the other members too, but `member` is this one.
    for (const [name, value] of document.readBlock('member')) if (!settings.has(name)) settings.set(name, value);
    for (const [name, value] of document.readBlock('tls', ['ca', 'cert', 'key'])) settings.set(name, value);
  },
  completeSettings: () => {},
  bootstrap: () => null,
  identify: async () => server,
};
