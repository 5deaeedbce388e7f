// The records follow those of real servers. Their times and ids are made up.
import assert from 'node:assert/strict';
import { explainLines } from '../../../../../src/engine/workflows/doctor/log/explain.ts';

const time = (seconds: number): string => new Date(Date.UTC(2027, 0, 9) + seconds * 1000).toISOString();
const diagnose = async (kind: string, lines: string[]) =>
  (await explainLines((onLine) => lines.forEach((line) => onLine(line)), kind))[0].diagnosis;
const etcd = (at: number, fields: object): string => JSON.stringify({ level: 'warn', ts: time(at), ...fields });

const INSTALLS = {
  consul: [(at) => `${time(at)} [INFO]  agent.server.raft: Installed remote snapshot`, /raft_trailing_logs/],
  nomad: [(at) => `${time(at)} [INFO]  nomad.raft: Installed remote snapshot`, /server\.raft_trailing_logs/],
  vault: [(at) => `${time(at)} [INFO]  storage.raft: Installed remote snapshot`, /Raise trailing_logs/],
  etcd: [(at) => etcd(at, { level: 'info', msg: 'applied snapshot' }), /snapshot-catchup-entries/],
};

describe('snapshots that a follower installs', () => {
  for (const [kind, [install, setting]] of Object.entries(INSTALLS))
    it(`are a loop of ${kind} if they follow each other until the log ends`, async () => {
      const { cause, repair } = await diagnose(kind, [0, 19, 38].map(install));
      assert.equal(cause, 'snapshot-loop');
      assert.match(repair, setting);
      assert.equal(await diagnose(kind, [0, 19].map(install)), null);
      assert.equal(await diagnose(kind, [0, 86_400, 172_800].map(install)), null);
      assert.equal(await diagnose(kind, [...[0, 19, 38].map(install), `${time(300)} [INFO]  all is calm`]), null);
    });

  it("are a loop in the leader's log too, unless a follower has caught up or is down", async () => {
    const raft = (at: number, text: string): string => `${time(at)} [ERROR] agent.server.raft: ${text}`;
    const tries = [0, 19, 38].map((at) => raft(at, `failed to get log: index=${at + 1} error="log not found"`));
    assert.equal((await diagnose('consul', tries)).cause, 'snapshot-loop');
    const peer = 'peer="{Voter 1f0c 10.0.0.3:8300}"';
    assert.equal(await diagnose('consul', [...tries, raft(39, `pipelining replication: ${peer}`)]), null);
    const refused = raft(39, `failed to send snapshot to: ${peer} error="dial tcp 10.0.0.3:8300: connection refused"`);
    assert.equal((await diagnose('consul', [...tries, refused])).cause, 'member-down');
  });

  it('are no sign of a lost majority if their transfer times out', async () => {
    const error = 'read tcp 10.0.0.3:2380->10.0.0.1:4711: i/o timeout';
    const lines = [0, 7, 14, 21].flatMap((at) => [
      etcd(at, { msg: 'failed to decode Raft message', 'local-member-id': 'b84dd5702e3dba73', error }),
      etcd(at + 1, {
        msg: 'failed to publish local member to cluster through raft',
        error: 'etcdserver: request timed out',
      }),
    ]);
    assert.equal((await diagnose('etcd', lines)).cause, 'cannot-catch-up');
  });
});
