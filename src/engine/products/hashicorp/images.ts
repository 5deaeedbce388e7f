// What the entry points of the official images do before they start the server.
import type { EntryPoint, ServerImage } from '../../model/host-rules.ts';

/** Older scripts overwrite a variable that newer ones keep. Null if the script cannot be read, or is another one. */
function honours({ readScript }: EntryPoint, name: string): boolean | null {
  const script = readScript() ?? '';
  if (!script.includes(name)) return null;
  return new RegExp(`-z "?\\$\\{?${name}\\b|\\$\\{${name}:?[-=]`).test(script) || !script.includes(`${name}=`);
}

/** The value that the entry point uses, or null if that is not known. */
function valueOf(entry: EntryPoint, name: string, usual: string): string | null {
  const given = entry.environment.get(name) || usual;
  if (given === usual) return usual;
  const isHonoured = honours(entry, name);
  return isHonoured === null ? null : isHonoured ? given : usual;
}

export const CONSUL_IMAGE: ServerImage = {
  programs: ['consul'],
  configVariable: 'CONSUL_LOCAL_CONFIG',
  describeStart(entry) {
    const { environment } = entry;
    const dataDir = valueOf(entry, 'CONSUL_DATA_DIR', '/consul/data');
    const configDirectory = valueOf(entry, 'CONSUL_CONFIG_DIR', '/consul/config');
    const device = environment.get('CONSUL_CLIENT_INTERFACE') ?? '';
    const clientFlag = valueOf(entry, 'CONSUL_CLIENT', '');
    const [, named] = /^--?client[= ](\S+)$/.exec(clientFlag ?? '') ?? [];
    // Only the running server knows the address of an interface, as with a template.
    const client = named ?? (device === '' ? null : `{{ GetInterfaceIP "${device}" }}`);
    const [uid, gid] = [valueOf(entry, 'CONSUL_UID', ''), valueOf(entry, 'CONSUL_GID', '')];
    return {
      flags: [
        { name: 'data-dir', value: dataDir, variable: 'CONSUL_DATA_DIR' },
        ...(client === null ? [] : [{ name: 'client', value: client }]),
      ],
      configDirectory: configDirectory ?? '/consul/config',
      unread: [
        ...(configDirectory === null ? ['CONSUL_CONFIG_DIR'] : []),
        ...(clientFlag === null ? ['CONSUL_CLIENT'] : []),
        ...(named === undefined && device !== '' ? [`the address of ${device}`] : []),
      ],
      user: environment.has('CONSUL_DISABLE_PERM_MGMT') ? null : `${uid || 'consul'}:${gid ?? ''}`,
    };
  },
};

function vaultImage(programs: readonly string[], name: string, configVariable: string): ServerImage {
  const describeStart = () => ({ flags: [], configDirectory: `/${name}/config`, unread: [], user: name });
  return { programs, configVariable, describeStart };
}

export const VAULT_IMAGES = [
  vaultImage(['vault'], 'vault', 'VAULT_LOCAL_CONFIG'),
  vaultImage(['bao', 'openbao'], 'openbao', 'BAO_LOCAL_CONFIG'),
];
