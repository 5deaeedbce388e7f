import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { Envelope } from '../../src/cli/frame/failure.ts';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import type { VoterAnswer } from '../../src/engine/model/other-voters.ts';
import type { DoctorReport } from '../../src/engine/workflows/doctor/cluster/examine.ts';
import type { EndpointRow } from '../../src/engine/cluster/endpoints.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { type Bed, type CliOptions, useBed, waitFor } from './bed/bed.ts';

type Listed = MemberList & { endpoints?: EndpointRow[] };
const WITHOUT_CREDENTIALS = { credentials: false };
const PATIENCE_MS = 120_000;

/** Repeats a command until its answer passes the check, since servers take a while to notice what has happened. */
function eventually<T>(
  bed: Bed,
  words: readonly string[],
  check: (answer: Envelope<T> & { data: T }) => void,
  options?: CliOptions,
): Promise<Envelope<T> & { data: T }> {
  const attempt = async () => {
    const answer = JSON.parse((await bed.cli([...words, '--json'], options)).stdout) as Envelope<T> & { data: T };
    try {
      check(answer);
    } catch (error) {
      throw new Error(`${(error as Error).message}\n${JSON.stringify(answer)}`, { cause: error });
    }
    return answer;
  };
  return waitFor(words.join(' '), attempt, PATIENCE_MS);
}

const states = (rows: readonly EndpointRow[] = []): string[] => rows.map(({ state }) => state);
const isWell = ({ exit, data }: Envelope<Listed>): void =>
  assert.deepEqual([exit.code, data?.members.length, data?.endpoints], [0, 3, undefined]);

describe('the survey of etcd hosts', function () {
  this.timeout(300_000);
  before(ensureBuilt);
  const bed = useBed({ product: 'etcd' });
  let list: MemberList;

  async function askOthers(): Promise<string[]> {
    const voters = ['etcd-1', 'etcd-2'].map((name) => {
      const { id, addresses } = list.members.find((member) => member.name === name)!;
      return { id, name, addresses, clientAddresses: [] };
    });
    const question = { store: 'etcd', product: 'etcd', clusterId: list.clusterId, voters, timeoutMs: 4000 };
    const asked = await bed().script(
      'test/hosts/ask-others.ts',
      ['etcd-3', JSON.stringify(question)],
      WITHOUT_CREDENTIALS,
    );
    assert.equal(asked.code, 0, asked.stderr);
    return (JSON.parse(asked.stdout) as VoterAnswer[]).map(({ life }) => life);
  }

  it('finds the other members through the one host of a profile, with the certificate of that host', async () => {
    await bed().laptop(`mkdir -p .config/raft-inspector
      echo 'profiles: { one: { host: etcd-3, from: /etc/default/etcd } }' > .config/raft-inspector/config.yaml`);
    ({ data: list } = await eventually<Listed>(
      bed(),
      ['member', 'list', '--profile', 'one'],
      isWell,
      WITHOUT_CREDENTIALS,
    ));
  });

  it('reports a failed login as such, and does not call the cluster healthy', async () => {
    await eventually<Listed>(bed(), ['member', 'list', '--host', 'nobody@etcd-1,etcd-2,etcd-3'], ({ exit, data }) => {
      assert.deepEqual([exit.code, states(data.endpoints)], [11, ['unknown', 'serving', 'serving']]);
      assert.match(data.endpoints?.[0]?.problem ?? '', /login/);
    });
  });

  it('identifies the other voters with the peer certificate of a host, although the laptop cannot reach them', async () => {
    await bed().cut(1, { from: 'laptop' });
    assert.deepEqual(await askOthers(), ['lives', 'lives']);
    await bed().reconnect(1);
  });

  it('reaches servers that listen on their loopback only, and stores no key', async () => {
    await Promise.all(
      bed().members.map(async (n) => {
        // A server that still advertised its other address would shut its clients out, which doctor reports.
        await bed().root(
          n,
          `printf 'ETCD_%s_CLIENT_URLS=https://127.0.0.1:2379\\n' LISTEN ADVERTISE >> /etc/default/etcd`,
        );
        await bed().powerOff(n);
        await bed().powerOn(n, { services: false });
        await bed().startService(n);
      }),
    );
    const check = ({ exit, data }: Envelope<DoctorReport>): void => {
      assert.equal(exit.code, 0);
      assert.equal(data?.checks.find(({ name }) => name === 'endpoints')?.detail, '3 of 3 answer');
    };
    await eventually(bed(), ['doctor', ...bed().hostFlags()], check, WITHOUT_CREDENTIALS);
    const saved = await bed().cli(['snapshot', 'save', '-o', 'a.snap', ...bed().hostFlags()], WITHOUT_CREDENTIALS);
    assert.equal(saved.code, 0, saved.stderr);
    const home = bed().laptopPath('.');
    const withKeys = fs
      .readdirSync(home, { recursive: true, encoding: 'utf8' })
      .filter((file) => !/^(?:pki|\.ssh)\b/.test(file) && fs.statSync(`${home}/${file}`).isFile())
      .filter((file) => fs.readFileSync(`${home}/${file}`, 'latin1').includes('PRIVATE KEY'));
    assert.deepEqual(withKeys, []);
  });

  it('leads to recover run when one server is stopped and one host drops all packets', async () => {
    await Promise.all([bed().stopService(1), bed().cut(2)]);
    await eventually<DoctorReport>(bed(), ['doctor', ...bed().hostFlags()], ({ exit, data, next }) => {
      assert.deepEqual([exit.code, states(data.endpoints)], [3, ['closed', 'silent', 'no-leader']]);
      assert.equal(data.endpoints?.[2]?.clusterId, list.clusterId);
      assert.ok((data.endpoints?.[2]?.dataBytes ?? 0) > 0);
      assert.deepEqual(next, ['raft-inspector recover run --host etcd-1,etcd-2,etcd-3']);
    });
    assert.deepEqual(await askOthers(), ['silent', 'silent']);
  });

  it('sees a server that was restarted without its majority, and finishes no handshake', async () => {
    await bed().powerOff(3);
    await bed().powerOn(3, { services: false });
    await bed().startService(3);
    await eventually<Listed>(bed(), ['member', 'list', '--host', 'etcd-1,etcd-3'], ({ exit, data }) =>
      assert.deepEqual([exit.code, states(data.endpoints)], [6, ['closed', 'no-leader']]),
    );
  });
});

for (const product of ['consul', 'nomad', 'vault', 'native'] as const)
  describe(`the survey of ${product} hosts`, function () {
    this.timeout(300_000);
    before(ensureBuilt);
    const bed = useBed({ product });

    it("lists the members with the hosts' certificates and the operator's token", async () => {
      const token = bed().secret('token');
      fs.writeFileSync(bed().laptopPath('token'), token);
      const words = ['member', 'list', ...bed().hostFlags(), ...(token === '' ? [] : ['--token-file', 'token'])];
      await eventually(bed(), words, isWell, WITHOUT_CREDENTIALS);
    });

    if (product === 'vault')
      it('calls a sealed member sealed', async () => {
        await bed().root(1, 'systemctl restart vault');
        await eventually<Listed>(bed(), ['member', 'list', ...bed().hostFlags()], ({ exit, data }) => {
          assert.deepEqual([exit.code, states(data.endpoints)], [3, ['sealed', 'serving', 'serving']]);
          assert.deepEqual(
            data.members.flatMap(({ problem }) => problem ?? []),
            ['it is sealed'],
          );
        });
      });

    it('names the lost majority and the survivor', async () => {
      // A Vault node that has taken over after the test before may stay active without a majority.
      await bed().put('before', 'the loss', 3);
      await Promise.all([bed().stopService(1), bed().cut(2)]);
      await eventually<DoctorReport>(bed(), ['doctor', ...bed().hostFlags()], ({ exit, data, next }) => {
        assert.deepEqual([exit.code, states(data.endpoints)], [3, ['closed', 'silent', 'no-leader']]);
        assert.match(data.endpoints?.[2]?.version ?? '', /^\d+\.\d+\.\d+/);
        const majority = data.checks.find(({ name }) => name === 'majority');
        assert.equal(majority?.ok, false);
        assert.match(majority.detail, /^1 of 3 /);
        assert.deepEqual(next, [`raft-inspector recover run ${bed().hostFlags().join(' ')}`]);
      });
      if (product === 'vault') {
        const preview = await bed().cli(['recover', 'run', ...bed().hostFlags()]);
        assert.match(preview.stdout, /vault-3 +no leader/);
      }
      // The product is detected without a leader too.
      await eventually<Listed>(bed(), ['member', 'list', '--endpoint', bed().endpoint(3)], ({ exit, data }) =>
        assert.deepEqual([exit.code, states(data.endpoints)], [6, ['no-leader']]),
      );
    });
  });
