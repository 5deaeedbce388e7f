// How the programs of Consul, Nomad and Vault check the settings of a server without starting it.
import { NO_DIRECTORY, type ServerCommand, type SettingsTrial } from '../../model/host-rules.ts';

type Flags = ServerCommand['flags'];

/** `validate` takes no flags of the agent, so those without which it would reject good files become a further file. */
function describeFlags(flags: Flags, names: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(flags.flatMap(({ name, value }) => (names[name] && value ? [[names[name], value]] : [])));
}

function isOn(flags: Flags, name: string): boolean {
  const flag = flags.findLast((each) => each.name === name);
  return flag !== undefined && /^(?:|1|t|true)$/i.test(flag.value);
}

export const CONSUL_TRIAL: SettingsTrial = {
  variables: /^CONSUL_/,
  start({ flags }, files) {
    const given = {
      ...describeFlags(flags, {
        'data-dir': 'data_dir',
        bind: 'bind_addr',
        client: 'client_addr',
        advertise: 'advertise_addr',
        'advertise-wan': 'advertise_addr_wan',
        node: 'node_name',
        datacenter: 'datacenter',
      }),
      ...(isOn(flags, 'server') && { server: true }),
    };
    const format = flags.filter(({ name }) => name === 'config-format').map(({ value }) => `-config-format=${value}`);
    const inline = flags.filter(({ name }) => name === 'hcl').map(({ value }, at) => [`inline-${at}.hcl`, value]);
    if (inline.length > 0 && format.includes('-config-format=json')) return null;
    return {
      args: ['validate', ...format, ...files],
      files: { ...Object.fromEntries(inline), 'flags.json': JSON.stringify(given) },
    };
  },
  accepted: 'exit',
};

export const NOMAD_TRIAL: SettingsTrial = {
  variables: /^NOMAD_/,
  start({ flags }, files) {
    const given = {
      ...describeFlags(flags, { 'data-dir': 'data_dir', bind: 'bind_addr' }),
      ...(isOn(flags, 'server') && { server: { enabled: true } }),
    };
    return { args: ['config', 'validate', ...files], files: { 'flags.json': JSON.stringify(given) } };
  },
  accepted: 'exit',
  // Old releases have no such subcommand.
  inconclusive: /^Usage: nomad \[/m,
};

export const VAULT_TRIAL: SettingsTrial = {
  variables: /^(?:VAULT|BAO)_/,
  start: (_command, files, settings) =>
    settings.get('storage') === 'raft'
      ? {
          args: ['server', ...files.map((file) => `-config=${file}`)],
          environment: { VAULT_RAFT_PATH: NO_DIRECTORY, BAO_RAFT_PATH: NO_DIRECTORY },
        }
      : null,
  accepted: ['not a directory'],
  // It resolves templates of addresses, and connects to its sinks for metrics, before it opens its storage.
  inconclusive: /no addresses found|\bdial (?:tcp|udp)|network is unreachable/,
};
