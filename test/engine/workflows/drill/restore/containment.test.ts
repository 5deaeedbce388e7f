import assert from 'node:assert/strict';
import { parseAllowedAddress } from '../../../../../src/cli/flags/restore-drill.ts';
import { productNamed } from '../../../../../src/engine/products/index.ts';
import { planHostCuts } from '../../../../../src/engine/sites/cut/host-plan.ts';
import type { CutSurvey } from '../../../../../src/engine/sites/cut/host-survey.ts';
import { type KnownServer, parseNeighbours, runsAs } from '../../../../../src/engine/sites/cut/neighbours.ts';
import { openKeyServices } from '../../../../../src/engine/workflows/drill/restore/containment.ts';
import { blameSetting } from '../../../../../src/engine/workflows/drill/restore/explain-failure.ts';
import { showAllowed } from '../../../../../src/engine/workflows/drill/restore/request.ts';
import { configuredHosts } from '../../../../helpers/configured-host.ts';
import { HOST_SCRIPTS, onlyOnLinux } from '../../../../helpers/linux-only.ts';

const KNOWN: KnownServer = {
  kind: 'systemd',
  isPlain: true,
  usesUnixSockets: false,
  ports: [8200, 8201],
  pids: [70],
  loginUid: 1000,
};
const UNIT = ['User vault', 'DynamicUser no', 'PrivateNetwork no', 'account 990 990', 'has ss', 'has setpriv'];
const socket = (local: string, peer: string, program: string, pid = 90): string =>
  `socket tcp ESTAB 0 0 ${local} ${peer} users:(("${program}",pid=${pid},fd=3))`;

function survey(n: number, lines: readonly string[] = [], known: Partial<KnownServer> = {}): CutSurvey {
  const own = [`192.0.2.${n}`];
  return {
    host: `spare-${n}`,
    program: 'nft',
    isIpv6Open: false,
    unit: 'vault.service',
    login: { from: '192.0.2.100', to: own[0]!, port: 22 },
    own,
    added: [],
    peerAddresses: own,
    clientAddresses: own,
    clientPort: 8200,
    ports: KNOWN.ports,
    loginUid: 1000,
    actsOutside: true,
    resolvers: [],
    networkMounts: [],
    allowed: { ldap: ['198.51.100.1'] },
    neighbours: parseNeighbours([...lines, ...UNIT].join('\n'), { ...KNOWN, ...known }),
  };
}

describe('the cut of hosts, with facts that the test builds', () => {
  const ROOT = ['account 0 0'];
  const plan = (surveys: CutSurvey[], request = {}) => planHostCuts(surveys, { allowed: [], ...request }, [])[0]!;

  it("goes by the server's user only if nothing can act beside or instead of it", () => {
    assert.equal(plan([survey(1, [socket('*:8200', '*:*', 'vault', 70), 'owned 70', 'owned 71'])]).ofServer?.uid, 990);
    for (const [lines, known] of [
      [ROOT],
      [['account 65534 65534']],
      [['account 1000 1000']],
      [['privileged yes']],
      [['DynamicUser yes']],
      [['NeedDaemonReload yes']],
      [['wrapper yes']],
      [['start ExecStart={ path=/bin/sh ; argv[]=/bin/sh -c exec sudo vault server ; }']],
      [['NetworkNamespacePath /run/netns/a']],
      [['owned 90', socket('127.0.0.1:8100', '0.0.0.0:*', 'vault')]],
      [[socket('192.0.2.60:8200', '0.0.0.0:*', 'haproxy')]],
      [[], { isPlain: false }],
      [[], { kind: 'commands' }],
      [[], { usesUnixSockets: true }],
    ] as [string[], Partial<KnownServer>?][])
      assert.equal(plan([survey(1, lines, known)]).ofServer, null, JSON.stringify([lines, known]));
  });

  it('refuses to cut off a whole host on which that hurts another program', () => {
    const allowed = [{ host: 'ldap', port: null }];
    const rule = (line: string, more = {}) =>
      plan([survey(1, [...ROOT, line])], { allowed, ...more }).obstacles[0]?.message ?? null;
    assert.match(rule(socket('[::]:8300', '[::]:*', 'consul')) ?? '', /runs as root.* take consul off/);
    assert.match(rule(socket('192.0.2.1:41000', '203.0.113.1:5432', 'billing')) ?? '', /take billing off/);
    assert.match(rule('container veth1') ?? '', /take 1 container off/);
    assert.equal(rule('container veth1', { overrides: ['host-shared'] }), null);
    for (const harmless of [
      socket('127.0.0.53%lo:53', '0.0.0.0:*', 'dnsmasq'),
      socket('[::1]:25', '[::]:*', 'master'),
      socket('0.0.0.0:22', '0.0.0.0:*', 'sshd'),
      socket('[::ffff:192.0.2.1]:41000', '[::ffff:198.51.100.1]:389', 'sssd_be'),
      socket('*:8200', '*:*', 'vault', 70),
    ])
      assert.equal(rule(harmless), null, harmless);
  });

  it('refuses a unit with processes that are not those of the drill, but never a clean-up', () => {
    const running = ['MainPID 70', 'child 70 1', 'child 71 70', 'inside 70', 'inside 71'];
    assert.deepEqual(plan([survey(1, running)]).obstacles, []);
    const strays = [...running, 'child 12 1', 'inside 12'];
    assert.match(plan([survey(1, strays)]).obstacles[0]?.message ?? '', /left processes in its unit \(12\)/);
    assert.deepEqual(plan([survey(1, [...strays, ...ROOT, 'container veth1', 'remains yes'])]).obstacles, []);
  });

  it('lets no user through to the copy who runs a program that may be a proxy', () => {
    const door = (program: string, uid = '') =>
      `socket tcp LISTEN 0 9 *:8443 *:* users:(("${program}",pid=1,fd=3))${uid} ino:1`;
    assert.deepEqual(plan([survey(1, [door('haproxy', ' uid:99')])]).ofServer?.trusted, [0, 1000]);
    assert.deepEqual(plan([survey(1, [door('systemd')])]).ofServer?.trusted, [1000]);
    assert.match(plan([survey(1, [door('socat', ' uid:1000')])]).obstacles[0]?.message ?? '', /host-shared.*socat/);
  });

  it('notices a server that has started under another user', () => {
    const account = { name: 'vault', uid: 990, gid: 990 };
    const runs = (...lines: string[]) => runsAs([...lines, 'inside 70'].join('\n'), account, [70]);
    const answers = [runs('account 990 990', 'owned 70'), runs('account 990 990'), runs('account 0 0', 'owned 70')];
    assert.deepEqual(answers, [true, false, false]);
  });

  it('keeps an address of the host from the server, or does not call the cut proven', () => {
    const allowed = [{ host: 'ldap', port: 389 }];
    const reaches = ({ passages }: ReturnType<typeof plan>) => passages.some(({ peer }) => peer === '198.51.100.1');
    assert.equal(reaches(plan([survey(1)], { allowed })), false);
    assert.equal(reaches(plan([survey(1)], { allowed: [{ ...allowed[0], isForServer: true }] })), true);
    assert.match(plan([survey(1, ROOT)], { allowed }).gap ?? '', /could reach ldap.*runs as root/);
    assert.equal(plan([{ ...survey(1, ROOT), actsOutside: false }], { allowed }).gap, null);
  });

  it('lets a whole host reach only the server of a member whose other programs are not cut off', () => {
    const toOther = plan([survey(1, ROOT), survey(2)]).passages.filter(({ peer }) => peer === '192.0.2.2');
    assert.deepEqual(new Set(toOther.map((each) => each.peerPort ?? each.localPort)), new Set([8200, 8201]));
  });
});

describe('what the settings of a server say about its copy', () => {
  onlyOnLinux(HOST_SCRIPTS);
  const configured = configuredHosts();
  const VAULT = 'storage "raft" { path = "@/data" }\nlistener "tcp" { address = "127.0.0.1:1" }\n';

  async function open(seal: string, ...words: string[]): Promise<string[]> {
    const { product, settings } = await configured({ 'vault.hcl': VAULT + seal }).find('vault.hcl');
    assert.doesNotMatch([...settings.values()].join(), /secret/);
    const typed = words.map((word) => parseAllowedAddress(word));
    const allowed = openKeyServices(typed, product.recovery.copy.findKeyServices(settings));
    return showAllowed({ allowed: allowed.filter(({ isForServer }) => isForServer) });
  }

  it('opens only the key service among the addresses of the host', async () => {
    const transit = 'seal "transit" {\n address = "https://a:secret@Keys.example:8200"\n token = "secret"\n}';
    assert.deepEqual(await open(transit, 'keys.example', 'keys.example:389', 'ldap.example'), ['keys.example:8200']);
    assert.deepEqual(await open(transit.replace('token', 'disabled = "true"\n token'), 'keys.example'), []);
    const ofCloud = ['kms.eu-west-1.amazonaws.com:443', '169.254.169.254'];
    assert.deepEqual(await open('seal "awskms" { kms_key_id = "a" }', ...ofCloud, 'rds.amazonaws.com'), ofCloud);
  });

  it('finds a Nomad client that a later file does not turn off', async () => {
    const server = 'data_dir = "@/data"\nserver { enabled = true }\n';
    const isClient = async (files: Record<string, string>): Promise<boolean> => {
      const { product, settings } = await configured(files).find('nomad.d');
      return product.recovery.copy.work!.findInServer(settings) !== null;
    };
    const off = { 'nomad.d/z.hcl': 'client { enabled = false }' };
    assert.equal(await isClient({ 'nomad.d/a.hcl': `${server}client { enabled = true }`, ...off }), true);
    assert.equal(await isClient({ 'nomad.d/a.hcl': server, ...off }), false);
  });
});

describe('a failure under the cut', () => {
  const blame = (cause: string) =>
    blameSetting(
      { host: { name: 'a' }, product: productNamed('vault') } as never,
      {
        cause,
        summary: 'It fails',
        evidence: ['line 3: dial tcp 192.0.2.7:9090: connect: connection refused'],
      } as never,
    );

  it("advises to open an address only for what the product needs, and never for production's members", () => {
    assert.match(blame('audit-blocked')?.hint ?? '', /--allow-server-address 192\.0\.2\.7:9090$/);
    assert.equal(blame('cut-off'), null);
    assert.equal(blame('wrong-version')?.rule, 'release-too-old');
  });
});
