import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import fc from 'fast-check';
import { CONFIG } from '../../../../src/engine/raft/machines/config/config-program.ts';
import { JOBS } from '../../../../src/engine/raft/machines/jobs/jobs-program.ts';
import { REGISTRY } from '../../../../src/engine/raft/machines/registry/registry-program.ts';
import { Expiry } from '../../../../src/engine/raft/runtime/expiry.ts';
import { JsonBench, type Json } from '../../../helpers/json-bench.ts';

describe('state machine: jobs', () => {
  const assign = { op: 'assign', runner: 'r1', ttlMs: 5000 };

  it('gives each job to one runner, the one that waits longest first', async () => {
    const bench = new JsonBench(JOBS);
    for (const job of ['b', 'a', 'c']) await bench.do({ op: 'add', job, payload: `do ${job}` });
    assert.deepEqual(await bench.do(assign), { job: 'b', payload: 'do b', attempts: 1 });
    assert.deepEqual((await bench.do({ ...assign, runner: 'r2' }))['job'], 'a');
    assert.equal((await bench.do({ ...assign, runner: 'r2', job: 'b' }))['error'], 'job-taken');
    assert.equal((await bench.do({ op: 'add', job: 'b' }))['error'], 'job-exists');
    assert.deepEqual((await bench.do(assign))['job'], 'c');
    assert.deepEqual(await bench.do(assign), { job: null });
  });

  it('lets the runner alone renew and finish it', async () => {
    const bench = new JsonBench(JOBS);
    await bench.do({ op: 'add', job: 'a' });
    await bench.do(assign);
    assert.equal((await bench.do({ op: 'finish', job: 'a', runner: 'r2' }))['error'], 'not-yours');
    assert.deepEqual(await bench.do({ op: 'renew', job: 'a', runner: 'r1' }), { job: 'a' });
    assert.deepEqual(await bench.do({ op: 'finish', job: 'a', runner: 'r1', result: 'ok' }), { job: 'a' });
    assert.deepEqual(bench.ask({ op: 'job', job: 'a' })['job'], {
      ...{ id: 'a', state: 'finished', payload: '', attempts: 1, runner: 'r1', result: 'ok' },
    });
    assert.deepEqual(bench.leases, []);
    assert.deepEqual(await bench.do({ op: 'remove', job: 'a' }), { job: 'a' });
  });

  it('gives a job that nobody renewed to another runner, and the late one hears of it', async () => {
    const bench = new JsonBench(JOBS);
    for (const job of ['a', 'b']) await bench.do({ op: 'add', job });
    await bench.do(assign);
    assert.deepEqual(await bench.expire(), { expired: 1 });
    assert.equal((await bench.do({ op: 'finish', job: 'a', runner: 'r1' }))['error'], 'not-yours');
    assert.equal((await bench.do({ ...assign, runner: 'r2' }))['job'], 'b', 'who waited already goes first');
    assert.deepEqual(await bench.do({ ...assign, runner: 'r2' }), { job: 'a', payload: '', attempts: 2 });
    await bench.restart();
    assert.deepEqual(bench.leases, ['lease/a', 'lease/b']);
    assert.deepEqual(
      (bench.ask({ op: 'list', state: 'assigned' })['jobs'] as Json[]).map(({ id }) => id),
      ['a', 'b'],
    );
  });

  it('keeps a lease that was renewed before the end of the old one was committed', async () => {
    const bench = new JsonBench(JOBS);
    await bench.do({ op: 'add', job: 'a' });
    await bench.do(assign);
    const [lease] = [...(bench.machine.leases?.all() ?? [])];
    assert.ok(lease);
    const late = bench.machine.leases?.expire([lease]) ?? new Uint8Array(0);
    await bench.do({ op: 'renew', job: 'a', runner: 'r1' });
    assert.deepEqual(await bench.apply(late), { expired: 0 });
  });
});

describe('state machine: config', () => {
  it('counts versions, keeps the newest 64, and never starts again', async () => {
    const bench = new JsonBench(CONFIG);
    assert.deepEqual(await bench.do({ op: 'set', key: 'db/url', value: 'a' }), { key: 'db/url', version: 1, index: 1 });
    assert.equal((await bench.do({ op: 'set', key: 'db/url', value: 'b', expected: 0 }))['error'], 'version-moved');
    assert.equal((await bench.do({ op: 'set', key: 'db/url', value: { b: 1 }, expected: 1 }))['version'], 2);
    assert.equal((await bench.do({ op: 'delete', key: 'db/url', expected: 2 }))['version'], 3);
    assert.equal((await bench.do({ op: 'delete', key: 'db/url' }))['error'], 'no-key');
    assert.deepEqual(bench.ask({ op: 'get', key: 'db/url' })['found'], null);
    assert.equal((await bench.do({ op: 'set', key: 'db/url', value: null, expected: 0 }))['version'], 4);
    assert.deepEqual(bench.ask({ op: 'get', key: 'db/url', version: 2 })['found'], {
      ...{ version: 2, value: { b: 1 }, index: 3, timeMs: 3000 },
    });
    for (let more = 0; more < 64; more++) await bench.do({ op: 'set', key: 'db/url', value: more });
    const versions = bench.ask({ op: 'history', key: 'db/url' })['versions'] as Json[];
    assert.deepEqual([versions.length, versions[0]?.['version'], versions.at(-1)?.['version']], [64, 5, 68]);
  });

  it('gives a large history in pages, the newest versions first', async () => {
    const bench = new JsonBench(CONFIG);
    for (let version = 1; version <= 10; version++) await bench.do({ op: 'set', key: 'k', value: 'x'.repeat(500_000) });
    const page = (fields: Json): unknown[] => {
      const { versions, more } = bench.ask({ op: 'history', key: 'k', ...fields });
      return [(versions as Json[]).map(({ version }) => version), more];
    };
    assert.deepEqual(page({}), [[3, 4, 5, 6, 7, 8, 9, 10], true]);
    assert.deepEqual(page({ before: 3 }), [[1, 2], false]);
  });

  it('lists what is there below a prefix, page by page', async () => {
    const bench = new JsonBench(CONFIG);
    for (const key of ['a/2', 'a/1', 'b/1', 'a/3']) await bench.do({ op: 'set', key, value: key });
    await bench.do({ op: 'delete', key: 'a/2' });
    const keys = (answer: Json): unknown[] => (answer['items'] as Json[]).map(({ key }) => key);
    assert.deepEqual(keys(bench.ask({ op: 'list', prefix: 'a/' })), ['a/1', 'a/3']);
    assert.deepEqual(keys(bench.ask({ op: 'list', prefix: 'a/', after: 'a/1' })), ['a/3']);
  });

  it('takes a value only when it was checked against the schema that holds', async () => {
    const bench = new JsonBench(CONFIG);
    const schema = { type: 'object', required: ['url'] };
    await bench.do({ op: 'schema', prefix: 'db/', schema });
    const known = bench.ask({ op: 'schema', key: 'db/main' })['schema'];
    assert.deepEqual(known, { prefix: 'db/', schema, revision: 1 });
    assert.equal((await bench.do({ op: 'set', key: 'db/main', value: 1 }))['error'], 'schema-moved');
    assert.equal((await bench.do({ op: 'set', key: 'db/main', value: { url: 'x' }, schema: 1 }))['version'], 1);
    assert.equal((await bench.do({ op: 'set', key: 'dbx', value: 1 }))['version'], 1);
    await bench.do({ op: 'schema', prefix: 'db/', schema: null });
    assert.equal((await bench.do({ op: 'set', key: 'db/main', value: 1 }))['version'], 2);
  });
});

describe('state machine: registry', () => {
  const register = { op: 'register', service: 'api', id: 'api-1', address: '10.0.0.1', port: 8080 };
  const health = (bench: JsonBench, passing = false): [unknown, string[]] => {
    const answer = bench.ask({ op: 'health', service: 'api', passing });
    return [answer['index'], (answer['instances'] as { id: string }[]).map(({ id }) => id)];
  };

  it('registers instances with checks, and shows who passes', async () => {
    const bench = new JsonBench(REGISTRY);
    assert.deepEqual(await bench.do({ ...register, checks: [{ ttlMs: 15_000 }] }), {
      index: 1,
      checks: ['service:api-1'],
    });
    await bench.do({ ...register, id: 'api-2', checks: [] });
    assert.deepEqual(
      [health(bench), health(bench, true)],
      [
        [2, ['api-1', 'api-2']],
        [2, ['api-2']],
      ],
    );
    assert.deepEqual(await bench.do({ op: 'report', check: 'service:api-1', status: 'passing' }), { index: 3 });
    assert.deepEqual(health(bench, true), [3, ['api-1', 'api-2']]);
    assert.equal((await bench.do({ ...register, service: 'web' }))['error'], 'id-in-use');
    assert.equal((await bench.do({ op: 'report', check: 'x', status: 'passing' }))['error'], 'no-check');
  });

  it('has no news in a report or registration that says what was known', async () => {
    const bench = new JsonBench(REGISTRY);
    const checked = { ...register, checks: [{ ttlMs: 15_000, status: 'passing' }] };
    await bench.do(checked);
    const [lease] = [...(bench.machine.leases?.all() ?? [])];
    assert.deepEqual(await bench.do({ op: 'report', check: 'service:api-1', status: 'passing' }), { index: 1 });
    assert.deepEqual((await bench.do(checked))['index'], 1);
    const [renewed] = [...(bench.machine.leases?.all() ?? [])];
    assert.ok((renewed?.revision ?? 0) > (lease?.revision ?? 0), 'the lease was renewed all the same');
  });

  it('calls an instance critical when nobody reports, and keeps it until it is deregistered', async () => {
    const bench = new JsonBench(REGISTRY);
    await bench.do({ ...register, checks: [{ ttlMs: 15_000, status: 'passing' }] });
    assert.deepEqual(await bench.expire(), { expired: 1 });
    assert.deepEqual(
      [health(bench), health(bench, true)],
      [
        [2, ['api-1']],
        [2, []],
      ],
    );
    assert.deepEqual(bench.leases, []);
    await bench.do({ op: 'report', check: 'service:api-1', status: 'passing' });
    assert.deepEqual([health(bench, true), bench.leases], [[3, ['api-1']], ['lease/default/service:api-1']]);
    assert.deepEqual(await bench.do({ op: 'deregister', id: 'api-1' }), { index: 4 });
    assert.deepEqual([health(bench), bench.leases], [[4, []], []]);
    await bench.do({ ...register, ns: 'other' });
    assert.deepEqual(health(bench), [4, []], 'a namespace of its own; and the index never goes back');
  });

  it('keeps services apart whatever their names hold', async () => {
    const bench = new JsonBench(REGISTRY);
    await bench.do({ ...register, service: 'a/b', id: 'x/1' });
    await bench.do({ ...register, service: 'a', id: 'b/x' });
    assert.deepEqual(bench.ask({ op: 'services' })['services'], { a: [], 'a/b': [] });
    assert.equal((bench.ask({ op: 'health', service: 'a' })['instances'] as Json[]).length, 1);
    assert.equal(bench.ask({ op: 'instance', id: 'x/1' })['service'], 'a/b');
  });
});

describe('state machines of JSON commands', () => {
  const programs = { jobs: JOBS, config: CONFIG, registry: REGISTRY };
  const names =
    'op job runner ttlMs payload result key value expected schema prefix service id address port tags meta checks check status output ns expired revision state after version'.split(
      ' ',
    );
  const ops =
    'add assign renew finish remove set delete schema register deregister report job list get history health services instance'.split(
      ' ',
    );
  const text = fc.oneof(fc.constantFrom('a', 'b/%2F', 'passing', '\ud800', '\0', ''), fc.string());
  const value = fc.oneof(
    text,
    fc.nat(100_000),
    fc.jsonValue(),
    fc.array(fc.dictionary(fc.constantFrom(...names), text)),
  );

  for (const [name, program] of Object.entries(programs))
    it(`${name}: any bytes get an answer, the same on every member`, async () => {
      await fc.assert(
        fc.asyncProperty(
          fc.array(fc.tuple(fc.constantFrom(...ops), fc.dictionary(fc.constantFrom(...names), value)), {
            maxLength: 30,
          }),
          async (commands) => {
            const [one, other] = [new JsonBench(program), new JsonBench(program)];
            for (const [op, fields] of commands) {
              const answer = await one.do({ ...fields, op });
              assert.deepEqual(await other.do({ ...fields, op }), answer);
              one.ask({ ...fields, op });
            }
            assert.equal(one.machine.stateHash(), other.machine.stateHash());
            await one.apply(Uint8Array.of(0xff));
          },
        ),
        { numRuns: 150 },
      );
    });
});

describe('state machines: leases', () => {
  const register = { op: 'register', service: 'web' };

  it('refuse a name under which they could not be renewed or ended', async () => {
    const bench = new JsonBench(REGISTRY);
    for (const fields of [
      { id: 'a', checks: [{ id: 'c\ud800', ttlMs: 1000 }] },
      { id: 'a'.repeat(250), checks: [{ ttlMs: 1000 }] },
    ])
      assert.equal((await bench.do({ ...register, ...fields }))['error'], 'bad-request');
    assert.equal((await new JsonBench(JOBS).do({ op: 'add', job: '\ud800' }))['error'], 'bad-request');
  });

  it('end in commands that fit the limit, however many are due', async () => {
    let due = Array.from({ length: 100 }, (_, at) => ({ key: `lease/${at}`, revision: at + 1, ttlMs: 1 }));
    let [nowMs, look] = [0, (): void => undefined];
    const clock = { nowMs: () => nowMs, after: (_ms: number, run: () => void) => void (look = run) };
    const propose = async (command: Uint8Array): Promise<void> => {
      assert.ok(command.length <= 1000);
      due = due.slice(JSON.parse(Buffer.from(command).toString()).expired.length);
    };
    new Expiry(clock as never, { all: () => due, expire: REGISTRY.leases!.expire }, () => 1, propose, 1000).start();
    for (; nowMs < 10_000; nowMs += 1000) {
      look();
      await setImmediate();
    }
    assert.deepEqual(due, []);
  });
});
