// The reader of 0.3.0 (9ea5cd4c) gave these ids to these records, unless it knew their error too.
import assert from 'node:assert/strict';
import { productNamed } from '../../../../../src/engine/products/index.ts';
import { explainLines } from '../../../../../src/engine/workflows/doctor/log/explain.ts';

const TIME = '2026-03-01T12:00:00.000Z';
const UNIT = [
  'panic: @',
  'a.service: Failed at step USER: @',
  "a.service: Failed with result 'exit-code': @",
  'a.service: Start request repeated too quickly: @',
];
const HEARTBEAT = `${TIME} [ERROR] raft: failed to heartbeat to: peer=192.0.2.1:8300 error="@"`;
const AGENT = ['==> Error starting agent: @', `${TIME} [ERROR] agent: Error starting agent: error="@"`];

/** `@` stands for the error. */
const RECORDS = {
  etcd: {
    stopped: [`{"level":"warn","ts":"${TIME}","msg":"failed to reach the peer URL","error":"@"}`],
    'start-failed': [...UNIT, `{"level":"fatal","ts":"${TIME}","msg":"discovery failed","error":"@"}`],
  },
  consul: {
    stopped: [HEARTBEAT, `${TIME} [ERROR] agent: @: error="No known Consul servers"`],
    'start-failed': [...UNIT, ...AGENT],
  },
  nomad: { stopped: [HEARTBEAT], 'start-failed': [...UNIT, ...AGENT] },
  vault: { stopped: [HEARTBEAT], 'start-failed': [...UNIT, 'Error initializing seal: @'] },
};

describe('the cause ids of 0.3.0', () => {
  for (const kind of ['etcd', 'consul', 'nomad', 'vault'] as const)
    for (const [id, records] of Object.entries(RECORDS[kind]))
      it(`keep ${id} among the causes of a record of ${kind}, whichever cause its error has`, async () => {
        const { messages } = await productNamed(kind).health.loadLogRules!();
        const ofEachCause = new Map(messages.map(({ causes: [cause], text }) => [cause, text]));
        const texts = ['something new', ...ofEachCause.values()];
        const errors = texts.map((text) => text.replaceAll('…', 'x').replaceAll(/["\\]/g, ''));
        for (const line of records.flatMap((record) => errors.map((error) => record.replace('@', () => error)))) {
          const [report] = await explainLines((onLine) => onLine(line), kind);
          assert.ok(report.messages[0]?.causes.includes(id), line);
        }
      });

  it('are kept for a crash that mentions something harmless', async () => {
    const [{ messages }] = await explainLines((onLine) => onLine('panic: in client.alloc_runner'), 'nomad');
    assert.deepEqual(messages[0]?.causes, ['unknown', 'start-failed']);
  });

  const HARMLESS = [
    ['vault', 'start-failed', `${TIME} [ERROR] core: error initializing a plugin: something new`],
    ['vault', 'start-failed', `${TIME} [ERROR] secrets.database.a: error initializing connection: something new`],
    ['consul', 'start-failed', `${TIME} [WARN]  agent: Check is now critical: output="panic: something new"`],
    ['consul', 'stopped', `${TIME} [ERROR] agent: http request failed: error="No known Consul servers"`],
  ] as const;
  for (const [kind, id, line] of HARMLESS)
    it(`are listed, without a diagnosis, for ${line.slice(TIME.length + 9)}`, async () => {
      const [{ diagnosis, messages }] = await explainLines((onLine) => [line, line].forEach(onLine), kind);
      assert.equal(diagnosis, null);
      assert.deepEqual(
        messages.map(({ causes, count, isPast }) => [causes, count, isPast]),
        [[[id], 2, true]],
      );
    });

  it('leave a message with one entry, if only some of its records are a fault', async () => {
    const lines = ['http request failed', 'something new'].map(
      (what) => `${TIME} [ERROR] agent: ${what}: error="No known Consul servers"`,
    );
    const [{ messages }] = await explainLines((onLine) => lines.forEach(onLine), 'consul');
    assert.deepEqual(
      messages.map(({ message }) => message),
      ['No known Consul servers'],
    );
  });

  it('are not given to a record that had none', async () => {
    const records = [
      ['consul', `${TIME} [ERROR] agent: error initializing a plugin: something new`],
      ['nomad', `${TIME} [WARN]  client.alloc_runner: output="panic: something new"`],
    ] as const;
    for (const [kind, line] of records)
      assert.deepEqual((await explainLines((onLine) => onLine(line), kind))[0].messages, [], line);
  });

  it('do not become the diagnosis in place of a more exact cause', async () => {
    const [{ diagnosis, messages }] = await explainLines((onLine) => onLine('panic: something new'), 'etcd');
    assert.deepEqual([diagnosis?.cause, messages[0]?.causes], ['unknown', ['unknown', 'start-failed']]);
  });
});
