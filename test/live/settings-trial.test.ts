import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { trySettings } from '../../src/engine/operations/rehearse/new-program.ts';
import { productNamed } from '../../src/engine/products/index.ts';
import type { HostServer } from '../../src/engine/sites/servers/find-server.ts';
import { LOCAL_HOST } from '../../src/engine/sites/servers/local-server.ts';
import { parseCommand } from '../../src/engine/sites/settings/launch.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { hashicorpBinary, type HashicorpProduct, olderBinary } from '../helpers/hashicorp-servers.ts';
import { programMissing, skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

/** The words of the command line after the program, its configuration file, and the verdict with its reason. */
type Case = readonly [words: string, file: string, expected: RegExp, variables?: Record<string, string>];

const PASS = /^pass/;
const RAFT = 'storage "raft" { path = "DATA" }\ndisable_mlock = true\ncluster_addr = "https://127.0.0.1:8201"\n';
const NOMAD = 'data_dir = "DATA"\nserver { enabled = true }\n';

const ETCD: readonly Case[] = [
  ['--name a --client-cert-auth --data-dir DATA --listen-metrics-urls= --log-outputs DATA/log', '', PASS],
  ['--name a', '', PASS, { ETCD_DATA_DIR: 'DATA' }],
  ['--name a', '', /^fail.*conflicting.*ETCD_NAME/, { ETCD_NAME: 'a' }],
  ['--data-dir DATA', '', /^fail.*conflicting.*ETCD_DATA_DIR/, { ETCD_DATA_DIR: 'DATA' }],
  ['--no-such-switch --name a', '', /^fail.*not defined: -no-such-switch/],
  ['--logger zap --log-level loud', '', /^fail.*loud/],
];

const HASHICORP: Record<HashicorpProduct, readonly Case[]> = {
  consul: [
    ['agent -server -data-dir DATA -bind 127.0.0.1 -config-file FILE', 'bootstrap_expect = 3', PASS],
    ['agent -config-file FILE -hcl data_dir="DATA"', 'bind_addr = "127.0.0.1"', PASS],
    ['agent -data-dir DATA -bind 127.0.0.1 -config-file FILE', 'no_such_key = 1', /^fail.*no_such_key/],
    ['agent -data-dir DATA -bind 127.0.0.1 -config-file FILE', 'datacenter = "a b"', /^fail.*datacenter/],
  ],
  nomad: [
    ['agent -config FILE', NOMAD, PASS],
    ['agent -server -data-dir DATA -config FILE', 'name = "a"', PASS],
    ['agent -config FILE', `${NOMAD}no_such_key = 1`, /^fail.*no_such_key/],
    ['agent -config FILE', NOMAD.replace('DATA', 'relative'), /^fail.*absolute path/],
  ],
  vault: [
    ['server -config FILE', RAFT, PASS],
    ['server -config FILE', RAFT.replace('" }', '"\nnode_id = "a" }'), PASS],
    ['server -config FILE', `${RAFT}log_level = "loud"`, /^fail.*unknown log level/],
    ['server -config FILE', `${RAFT}listener "tcp" { address = "{{ GetPrivateIP }}:8200" }`, /^(?:pass|unverifiable)/],
    ['server -config FILE', `${RAFT}telemetry { dogstatsd_addr = "127.0.0.1:8125" }`, /^(?:pass|unverifiable)/],
  ],
};

describe('live: the check of its settings by an installed program', function () {
  this.timeout(120_000);
  const root = temporaryDirectory('raft-inspector-trial-');
  const [dataDir, file] = [path.join(root, 'data'), path.join(root, 'server.hcl')];
  before(function () {
    skipWithout(this, programMissing('unshare', '-n', 'true'));
    fs.mkdirSync(dataDir);
  });
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  async function check(product: 'etcd' | HashicorpProduct, binary: string, cases: readonly Case[]): Promise<void> {
    const fill = (text: string): string => text.replaceAll(/\bDATA\b/g, dataDir).replaceAll('FILE', file);
    for (const [words, text, expected, variables = {}] of cases) {
      fs.writeFileSync(file, fill(text));
      const environment = new Map(Object.entries(variables).map(([name, value]) => [name, fill(value)]));
      const server = {
        host: LOCAL_HOST,
        product: productNamed(product),
        program: [binary],
        launch: { ...parseCommand([product, ...fill(words).split(' ')]), environment },
        locate: (name: string) => name,
        settings: new Map([['storage', 'raft']]),
        data: { host: LOCAL_HOST, dataDir, walDir: null, only: null, owner: null },
      };
      const { verdict, detail } = await trySettings(server as unknown as HostServer);
      assert.match(`${verdict}: ${detail}`, expected, `${words}\n${text}\n${verdict}: ${detail}`);
      assert.deepEqual(fs.readdirSync(dataDir), []);
    }
  }

  for (const line of ['3.4', '3.5'] as const)
    it(`tells accepted from rejected settings of etcd ${line}`, async function () {
      skipWithout(this, etcdBinariesMissing());
      await check('etcd', path.join(etcdBinaries(line), 'etcd'), ETCD);
    });

  for (const product of ['consul', 'nomad', 'vault'] as const)
    it(`tells accepted from rejected settings of ${product}`, async function () {
      for (const found of [olderBinary(product), hashicorpBinary(product)]) {
        if ('missing' in found) return skipWithout(this, found.missing);
        await check(product, found.binary, HASHICORP[product]);
      }
    });

  it('takes any failure for a rejection, and a program that says nothing for no verdict', async () => {
    const script = path.join(root, 'program');
    for (const [text, expected] of [
      ['echo "Das gefällt mir nicht"; exit 3', /^fail: Das gefällt/],
      ['kill -SEGV $$', /^fail/],
      ['exit 0', /^unverifiable/],
    ] as const) {
      fs.writeFileSync(script, `#!/bin/sh\n${text}\n`, { mode: 0o755 });
      await check('etcd', script, [['--name a', '', expected]]);
    }
  });
});
