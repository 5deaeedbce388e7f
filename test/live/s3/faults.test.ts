import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { EXIT } from '../../../src/engine/errors.ts';
import { sleep } from '../../../src/engine/system/wait.ts';
import type { Fault } from '../../helpers/faulty-proxy.ts';
import { until } from '../../helpers/until.ts';
import { failure, LARGE, listNames, putAll, read, useMinio } from './bench.ts';

const IMPATIENT = { RAFT_INSPECTOR_S3_TIMEOUT: '2s' };
const TWICE = { AWS_MAX_ATTEMPTS: '2' };
const COMPLETE = /^POST .*uploadId=/;
const BATCH = /^POST .*delete=/;
const NAMES = ['log/1', 'log/2', 'log/3'];
const MIB = 1 << 20;

const sendOnly =
  (bytes: number, then: 'cut' | 'stall' = 'cut'): Fault =>
  async (exchange) =>
    exchange.sendPart(await exchange.forward(), bytes, then);

const rewrite =
  (pattern: RegExp, replacement: string): Fault =>
  async (exchange) => {
    const reply = await exchange.forward();
    exchange.send({ ...reply, body: String(reply.body).replace(pattern, replacement) });
  };

/** Answers as a server that knows neither Range nor If-Match. */
const ignoreConditions =
  (fetchAll: () => Promise<Response>): Fault =>
  async (exchange) => {
    const reply = await fetchAll();
    const headers = { etag: reply.headers.get('etag') ?? '' };
    exchange.send({ status: 200, headers, body: Buffer.from(await reply.arrayBuffer()) });
  };

describe('the S3 store behind a faulty proxy', () => {
  const bench = useMinio();

  describe('requests', () => {
    for (const [status, code] of [
      [400, 'RequestTimeout'],
      [503, 'SlowDown'],
      [429, 'TooManyRequests'],
      [500, 'InternalError'],
      [502, ''],
      [200, 'InternalError'],
    ] as const)
      it(`are repeated after ${status} ${code}`, async () => {
        bench.proxy.on(/^PUT/, (exchange) => exchange.reject(status, code));
        await putAll(bench.open(), ['a']);
        assert.equal(String(await read(bench.direct, 'a')), 'a');
      });

    it('are repeated when the server finds the body damaged', async () => {
      bench.proxy.on(/^PUT/, async (exchange) => exchange.send(await exchange.forward(() => Buffer.from('b'))));
      await putAll(bench.open(), ['a']);
      assert.equal(String(await read(bench.direct, 'a')), 'a');
    });

    it('are made as often as AWS_MAX_ATTEMPTS says', async () => {
      bench.proxy.on(/./, (exchange) => exchange.reject(503, 'SlowDown'), Infinity);
      assert.match((await failure(bench.open(TWICE).get('a'), EXIT.unreachable)).hint, /rate/);
      assert.equal(bench.proxy.seen.length, 2);
    });

    for (const [status, code, exit, hint] of [
      [301, 'PermanentRedirect', EXIT.unreachable, /AWS_REGION to eu-north-1/],
      [400, 'ExpiredToken', EXIT.unreachable, /new session token/],
      [507, 'XMinioStorageFull', EXIT.unreachable, /room/],
      [401, '', EXIT.refused, /credentials/],
    ] as const)
      it(`are not repeated after ${status} ${code}`, async () => {
        bench.proxy.on(/./, (exchange) => exchange.reject(status, code, { 'x-amz-bucket-region': 'eu-north-1' }));
        assert.match((await failure(putAll(bench.open(), ['a']), exit)).hint, hint);
        assert.equal(bench.proxy.seen.length, 1);
      });

    it('end after three timeouts, also when the server does not read a large body', async () => {
      bench.proxy.on(/^GET|partNumber/, () => undefined, Infinity);
      const store = bench.open(IMPATIENT);
      await Promise.all([store.get('a'), store.put('b', [LARGE])].map((call) => failure(call, EXIT.unreachable)));
      assert.deepEqual(
        [/^GET/, /partNumber/].map((pattern) => bench.proxy.matching(pattern).length),
        [3, 3],
      );
    });

    it('do not show a token that the server quotes', async () => {
      const body = '<Error><Code>InvalidToken</Code><Message>The token hidden-token is bad</Message></Error>';
      bench.proxy.on(/./, (exchange) => exchange.send({ status: 400, body }));
      const { message } = await failure(bench.open({ AWS_SESSION_TOKEN: 'hidden-token' }).get('a'), EXIT.unreachable);
      assert.match(message, /The token \[secret\] is bad/);
    });
  });

  describe('downloads', () => {
    const [first, second] = [crypto.randomBytes(4 * MIB), crypto.randomBytes(4 * MIB)];
    const fetchAll = () => bench.minio.ask('GET', `/backups/${bench.prefix}/a`);
    const cutAfter =
      (bytes: number, change: () => Promise<unknown>): Fault =>
      async (exchange) => {
        const reply = await exchange.forward();
        await change();
        exchange.sendPart(reply, bytes, 'cut');
      };
    beforeEach(() => bench.direct.put('a', [first]));

    it('finish although every answer breaks off', async () => {
      bench.proxy.on(/^GET/, sendOnly(MIB / 2), Infinity);
      assert.ok((await read(bench.open(), 'a'))?.equals(first));
      const resumed = bench.proxy.seen.slice(1).map(({ request }) => request.headers);
      assert.ok(resumed.length >= 7 && resumed.every((headers) => headers.range && headers['if-match']));
    });

    it('accept a date in any form', async () => {
      const headers = { 'last-modified': 'Tue, 05 Jan 2027 22:21:03 UTC' };
      bench.proxy.on(/^GET/, (exchange) => exchange.send({ status: 200, headers, body: 'dated' }), Infinity);
      assert.equal(String(await read(bench.open(TWICE), 'a')), 'dated');
    });

    it('resume after a stall', async () => {
      bench.proxy.on(/^GET/, sendOnly(2 * MIB, 'stall'));
      assert.ok((await read(bench.open(IMPATIENT), 'a'))?.equals(first));
      assert.equal(bench.proxy.seen[1]?.request.headers.range, `bytes=${2 * MIB}-`);
    });

    it('do not take a slow reader for a stall', async () => {
      let bytes = 0;
      for await (const chunk of (await bench.open(IMPATIENT).get('a')) ?? []) {
        if (bytes === 0) await sleep(2500);
        bytes += chunk.length;
      }
      assert.deepEqual([bytes, bench.proxy.seen.length], [first.length, 1]);
    });

    it('fail with a hint about the network when they make no progress', async () => {
      bench.proxy.on(/^GET/, sendOnly(2 * MIB)).on(/^GET/, sendOnly(0), Infinity);
      const { message, hint } = await failure(read(bench.open(TWICE), 'a'), EXIT.unreachable);
      assert.match(message, /download of a stopped after \d+ bytes/);
      assert.match(hint, /network/);
    });

    it('resume on a server that ignores Range', async () => {
      bench.proxy.on(/^GET/, sendOnly(2 * MIB + 7)).on(/^GET/, ignoreConditions(fetchAll));
      assert.ok((await read(bench.open(), 'a'))?.equals(first));
    });

    it('reject a range that leaves a gap', async () => {
      bench.proxy.on(/^GET/, sendOnly(2 * MIB)).on(/^GET/, async (exchange) => {
        const { headers } = await exchange.forward();
        const range = `bytes ${3 * MIB}-${4 * MIB - 1}/${4 * MIB}`;
        exchange.send({ status: 206, headers: { ...headers, 'content-range': range }, body: first.subarray(3 * MIB) });
      });
      assert.ok((await read(bench.open(), 'a'))?.equals(first));
      assert.equal(bench.proxy.seen.length, 3);
    });

    for (const isIgnored of [false, true])
      it(`never join two versions, on a server that ${isIgnored ? 'ignores' : 'checks'} If-Match`, async () => {
        bench.proxy.on(
          /^GET/,
          cutAfter(2 * MIB, () => bench.direct.put('a', [second])),
        );
        if (isIgnored) bench.proxy.on(/^GET/, ignoreConditions(fetchAll));
        assert.match((await failure(read(bench.open(), 'a'), EXIT.unreachable)).message, /replaced/);
      });

    it('read a small object again when it is replaced, and miss it when it is removed', async () => {
      await bench.direct.put('shipper.json', [Buffer.from('the old lease')]);
      bench.proxy.on(
        /^GET/,
        cutAfter(7, () => bench.direct.put('shipper.json', [Buffer.from('a newer one')])),
      );
      assert.equal(String(await read(bench.open(), 'shipper.json')), 'a newer one');
      bench.proxy.on(
        /^GET/,
        cutAfter(7, () => bench.direct.remove(['shipper.json'])),
      );
      assert.equal(await read(bench.open(), 'shipper.json'), null);
    });
  });

  describe('listings', () => {
    beforeEach(() => putAll(bench.direct, NAMES));

    for (const [name, fault] of Object.entries({
      'breaks off': sendOnly(500),
      'ends after an entry': rewrite(/(?<=<\/Contents>).*/s, ''),
      'is empty': rewrite(/.*/s, ''),
      'does not say whether it is the last': rewrite(/<IsTruncated>.*?<\/IsTruncated>/, ''),
      'is truncated without a token': rewrite(/<IsTruncated>false/, '<IsTruncated>true'),
      'says it with no word': rewrite(/(?<=<IsTruncated>)false/, ''),
      'is longer than any real one': rewrite(/<Name>/, `${' '.repeat(9 * MIB)}<Name>`),
      'has an entry without a size': rewrite(/<Size>\d+/, '<Size>'),
    }))
      it(`repeat a page that ${name}, and never take it for complete`, async () => {
        bench.proxy.on(/list-type/, fault, 3);
        await failure(listNames(bench.open(TWICE), 'log'), EXIT.unreachable);
        assert.deepEqual(await listNames(bench.open(), 'log'), NAMES);
      });
  });

  describe('multipart uploads', () => {
    const countOpenUploads = async () =>
      (await (await bench.minio.ask('GET', `/backups?uploads&prefix=${bench.prefix}/a`)).text()).split('<Upload>')
        .length - 1;

    it('survive a fault at every step', async () => {
      bench.proxy
        .on(/uploads=/, sendOnly(50))
        .on(/partNumber=2/, (exchange) => exchange.cut())
        .on(COMPLETE, (exchange) => exchange.send({ status: 200, body: '<Error><Code>SlowDown</Code></Error>\n' }))
        .on(COMPLETE, (exchange) => exchange.send({ status: 200, body: '<html>Sign in</html>' }))
        .on(COMPLETE, (exchange) => exchange.send({ status: 200, body: '  ' }));
      await bench.open().put('a', [LARGE]);
      assert.ok((await read(bench.direct, 'a'))?.equals(LARGE));
      assert.equal(bench.proxy.matching(/partNumber=1/).length, 1);
    });

    it('succeed if only the answer to the completion was lost', async () => {
      bench.proxy.on(COMPLETE, sendOnly(50));
      await bench.open().put('a', [LARGE]);
      assert.ok((await read(bench.direct, 'a'))?.equals(LARGE));
      assert.deepEqual(
        [COMPLETE, /^GET/].map((pattern) => bench.proxy.matching(pattern).length),
        [2, 1],
      );
    });

    it('do not take an older object of the same name for their own', async () => {
      await bench.direct.put('a', [LARGE]);
      bench.proxy.on(COMPLETE, async (exchange) => {
        await bench.minio.ask('DELETE', exchange.request.url ?? '');
        exchange.cut();
      });
      assert.match((await failure(bench.open().put('a', [LARGE]), EXIT.unreachable)).message, /aborted/);
    });

    it('are aborted when they cannot be completed, or when their content fails', async () => {
      bench.proxy.on(COMPLETE, (exchange) => exchange.reject(200, 'InternalError'), Infinity);
      await failure(bench.open(TWICE).put('a', [LARGE]), EXIT.unreachable);
      const broken = new Error('the snapshot broke off');
      async function* content(): AsyncGenerator<Buffer> {
        yield LARGE;
        await until('an open upload', async () => (await countOpenUploads()) === 1);
        throw broken;
      }
      await assert.rejects(bench.open().put('a', content()), (error) => error === broken);
      assert.deepEqual([await bench.direct.get('a'), await countOpenUploads()], [null, 0]);
    });

    it('may take longer than the timeout while bytes move', async () => {
      bench.proxy.on(/partNumber=1/, async (exchange) => {
        await exchange.readBody(async (request) => {
          const held: Buffer[] = [];
          for await (const chunk of request as AsyncIterable<Buffer>) {
            held.push(chunk);
            await sleep(chunk.length / 4000);
          }
          return Buffer.concat(held);
        });
        await exchange.pass();
      });
      await bench.open({ ...IMPATIENT, AWS_MAX_ATTEMPTS: '1' }).put('a', [LARGE]);
      assert.ok((await read(bench.direct, 'a'))?.equals(LARGE));
    });
  });

  describe('deletes', () => {
    const SECOND = /<Deleted><Key>([^<]*log\/2)<\/Key><\/Deleted>/;
    const failKey = (code: string) => rewrite(SECOND, `<Error><Key>$1</Key><Code>${code}</Code></Error>`);
    beforeEach(() => putAll(bench.direct, NAMES));

    for (const [name, fault] of Object.entries({
      failed: failKey('InternalError'),
      'was left out': rewrite(SECOND, ''),
    }))
      it(`are repeated only for a key that ${name}`, async () => {
        bench.proxy.on(BATCH, fault);
        await bench.open().remove(NAMES);
        assert.deepEqual(String(await bench.proxy.seen[1]?.readBody()).match(/log\/\d/g), ['log/2']);
      });

    it('name a key that cannot be deleted', async () => {
      bench.proxy.on(BATCH, failKey('AccessDenied')).on(BATCH, failKey('InternalError'), 2);
      assert.match((await failure(bench.open().remove(NAMES), EXIT.refused)).message, /log\/2/);
      assert.match((await failure(bench.open(TWICE).remove(NAMES), EXIT.unreachable)).message, /log\/2/);
      assert.equal(bench.proxy.seen.length, 3);
    });

    for (const [status, code] of [
      [501, 'NotImplemented'],
      [405, 'MethodNotAllowed'],
      [400, 'InvalidArgument'],
    ] as const)
      it(`are sent one by one after ${status} ${code}`, async () => {
        bench.proxy.on(BATCH, (exchange) => exchange.reject(status, code), Infinity);
        const store = bench.open();
        assert.deepEqual(await store.remove(NAMES.slice(0, 2)), { keepsVersions: false });
        await store.remove(['log/3', 'log/missing']);
        assert.deepEqual(await listNames(bench.direct, 'log'), []);
        assert.equal(bench.proxy.matching(BATCH).length, 1);
      });
  });
});
