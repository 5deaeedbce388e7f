import assert from 'node:assert/strict';
import fs from 'node:fs';
import http from 'node:http';
import http2 from 'node:http2';
import net from 'node:net';
import path from 'node:path';
import { ensureBuilt } from '../helpers/cli.ts';
import { EtcdStandIn } from '../helpers/etcd-stand-in.ts';
import { cli } from '../helpers/lab.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const MORE = Buffer.alloc(64 * 1024, 1);

describe('upgrade plan, where something is wrong with the servers or the file', function () {
  this.timeout(180_000);
  const root = temporaryDirectory('raft-inspector-plan-');
  const file = path.join(root, 'up.json');
  before(() => ensureBuilt());
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  const plan = (at: string, kind: string) =>
    cli('upgrade', 'plan', '--to', '3.5.16', '--endpoint', at, '--cluster-kind', kind, '-o', file, '--timeout', '2s');

  it('ends in time, with a sentence, at servers that hang or never stop answering', async () => {
    const endless = (write: (piece: Buffer) => boolean): void => {
      while (write(MORE));
    };
    const servers: [string, RegExp, net.Server][] = [
      ['etcd', /does not answer in time/, net.createServer((socket) => socket.on('error', () => undefined))],
      [
        'etcd',
        /larger than max/,
        http2.createServer().on('stream', (stream: http2.ServerHttp2Stream) => {
          stream.on('error', () => undefined).respond({ ':status': 200, 'content-type': 'application/grpc' });
          const more = (): void => endless((piece) => !stream.destroyed && stream.write(piece));
          stream.on('drain', more);
          more();
        }),
      ],
      [
        'consul',
        /answer is longer than 8 MiB/,
        http.createServer((_, response) => {
          const more = (): void => endless((piece) => !response.destroyed && response.write(piece));
          response.on('drain', more);
          more();
        }),
      ],
    ];
    for (const [kind, words, server] of servers) {
      await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
      const { code, stderr, tookMs } = await plan(
        `http://127.0.0.1:${(server.address() as net.AddressInfo).port}`,
        kind,
      );
      server.close();
      assert.equal(code, 6, stderr);
      assert.match(stderr, words);
      assert.ok(tookMs < 30_000, `${kind}: ${tookMs} ms`);
    }
    assert.ok(!fs.existsSync(file));
  });

  it('a plan that was edited, or is none, starts nothing', async () => {
    const servers = await EtcdStandIn.start('3.4.23');
    try {
      assert.equal((await plan(servers.endpoints.join(','), 'etcd')).code, 0);
      const text = fs.readFileSync(file, 'utf8');
      const cases: [string, number, RegExp][] = [
        [text.replace('"kind": "etcd"', '"kind": "consul"'), 4, /wrong-cluster: a cluster of etcd answers/],
        [text.replace('"to": "3.5.16"', '"to": "3.5"'), 2, /json, line \d+: to: not a version/],
        ['', 2, /edited\.json: is empty/],
      ];
      for (const [edited, exit, words] of cases) {
        const other = path.join(root, 'edited.json');
        fs.writeFileSync(other, edited);
        const { code, stderr } = await cli('upgrade', 'run', other, '--execute');
        assert.equal(code, exit, stderr);
        assert.match(stderr, words);
        assert.ok(!fs.existsSync(`${other}.run`));
      }
    } finally {
      servers.end();
    }
  });
});
