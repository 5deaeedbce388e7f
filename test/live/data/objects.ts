// A server with a continuous backup, from which `kv restore` brings secrets, variables or jobs back.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { findIsolationObstacle } from '../../../src/engine/live/servers/isolation.ts';
import { productNamed } from '../../../src/engine/products/index.ts';
import { RunningCli } from '../../helpers/cli-process.ts';
import { BIN, ensureBuilt } from '../../helpers/cli.ts';
import { hashicorpBinary, HashicorpServers } from '../../helpers/hashicorp-servers.ts';
import { until } from '../../helpers/lab.ts';
import { pause } from '../../helpers/pause.ts';
import { skipSaying, skipWithout } from '../../helpers/skip-without.ts';
import { tool } from './stores.ts';

/** Every value of these tests holds it, and nothing that the tool prints or writes may. */
export const SECRET = 'swordfish';

export class BackedUpServer {
  servers: HashicorpServers;
  binary: string;
  recipient: string;
  private shipper: RunningCli;
  private journals = 0;

  constructor(private readonly product: 'vault' | 'nomad') {
    const bed = this;
    before(async function () {
      const found = hashicorpBinary(product);
      if ('missing' in found) return skipWithout(this, found.missing);
      const obstacle = await findIsolationObstacle();
      if (obstacle !== null) return skipSaying(this, obstacle);
      ensureBuilt();
      await bed.start(found.binary);
    });
    afterEach(() => bed.servers && assert.deepEqual(fs.readdirSync(bed.at('scratch')), []));
    after(async () => {
      bed.shipper?.kill();
      await bed.shipper?.ended;
      await bed.servers?.end();
    });
  }

  at(name: string): string {
    return path.join(this.servers.root, name);
  }

  /** Returns the parsed answer, or null for 404. */
  async call(method: string, route: string, body?: unknown): Promise<any> {
    const text = await this.callForText(method, route, body);
    return text === null ? null : JSON.parse(text || '{}');
  }

  async callForText(method: string, route: string, body?: unknown): Promise<string | null> {
    const reply = await fetch(`${this.servers.endpoints[0]}/v1/${route}`, {
      method,
      headers: { Authorization: `Bearer ${this.servers.token}` },
      body: typeof body === 'string' ? body : JSON.stringify(body),
    });
    const text = await reply.text();
    assert.ok(reply.ok || (reply.status === 404 && method === 'GET'), `${route}: ${reply.status} ${text}`);
    return reply.ok ? text : null;
  }

  async open() {
    const { endpoints, token } = this.servers;
    return (await productNamed(this.product).connect({ endpoints, token, tls: null, clusterId: null })).objects();
  }

  /** Sends one write of a restore, or of an undo, that was planned before `meanwhile`. */
  async writeLate(key: string, value: string | null, meanwhile: () => Promise<unknown>): Promise<number | null> {
    const objects = await this.open();
    const options = { timeoutMs: 10_000, level: { kind: 'linearizable' } } as const;
    const { found } = await objects.get(Buffer.from(key), options);
    await meanwhile();
    const change = { key: Buffer.from(key), revision: found?.revision ?? 0, expected: found?.value };
    return (await objects.changeIf([{ ...change, value: value === null ? null : Buffer.from(value) }], options))[0];
  }

  /** A time after all writes so far, and before all later ones. */
  async moment(): Promise<string> {
    await pause(30);
    const time = new Date().toISOString();
    await pause(30);
    return time;
  }

  async shipped(): Promise<void> {
    const sinceMs = Date.now();
    const isComplete = async () =>
      Date.parse(tool(['snapshot', 'list', '--repo', this.at('repo')]).data.protection.completeAt) > sinceMs;
    await until('a complete backup', isComplete, 60_000);
  }

  /** The flags that name the cluster. `token` is a file that `keepToken` has written. */
  cluster(token = 'root'): string[] {
    return ['--endpoint', this.servers.endpoints[0], '--token-file', this.at(token)];
  }

  keepToken(name: string, token: string): void {
    fs.writeFileSync(this.at(name), token);
  }

  /** The words of a restore, with a journal of its own. */
  words(more: string[], token?: string): string[] {
    const given = (flag: string, value: string) => (more.includes(flag) ? [] : [flag, value]);
    return [
      ...['kv', 'restore', ...more, ...this.cluster(token), '--binary', this.binary, '--scratch', this.at('scratch')],
      ...(more.includes('--source') ? [] : ['--repo', this.at('repo')]),
      ...(this.product === 'vault' ? given('--unseal-command', this.at('unseal.sh')) : []),
      ...['--journal', this.at(`journal-${++this.journals}`)],
    ];
  }

  restore(more: string[], code = 0, token?: string) {
    return this.run(this.words(more, token), code);
  }

  undo(journal: string, more: string[] = [], code = 0, token?: string) {
    return this.run(['kv', 'restore', '--undo', journal, ...more, ...this.cluster(token)], code);
  }

  /** Types a printed command into a shell. */
  type(line: string, code = 0) {
    const words = execFileSync('sh', ['-c', `printf '%s\\0' ${line}`], { encoding: 'utf8' }).split('\0');
    return this.run(words.slice(1, -1), code);
  }

  /** Checks that no value has leaked, and adds the action of each key. */
  run(words: string[], code: number) {
    const envelope = tool([...words, '--redact', 'none', '--log-file', this.at('log')], code);
    const written = fs.readdirSync(this.servers.root).filter((name) => /^(?:journal-|log$)/.test(name));
    for (const text of [JSON.stringify(envelope), ...written.map((name) => fs.readFileSync(this.at(name), 'utf8'))]) {
      const decoded = (text.match(/[\w+/]{12,}={0,2}/g) ?? []).map((each) => Buffer.from(each, 'base64').toString());
      for (const secret of [SECRET, this.servers.token]) assert.ok(![text, ...decoded].join().includes(secret), text);
    }
    return {
      ...envelope,
      actions: Object.fromEntries(envelope.data?.keys?.map(({ key, action }) => [key, action]) ?? []),
      rules: [...envelope.findings.map(({ rule }) => rule), ...(envelope.error?.rule ? [envelope.error.rule] : [])],
    };
  }

  private async start(binary: string): Promise<void> {
    const token = this.product === 'nomad' ? crypto.randomUUID() : null;
    const servers = await HashicorpServers.start(this.product, binary, token, 0, 'plain', { size: 1, isQuick: true });
    Object.assign(this, { servers, binary });
    this.keepToken('root', servers.token);
    fs.mkdirSync(this.at('scratch'));
    const unseal = `#!/bin/sh\nexec '${binary}' operator unseal ${servers['unsealKey']}\n`;
    fs.writeFileSync(this.at('unseal.sh'), unseal, { mode: 0o700 });
    const age = await import('age-encryption');
    const identity = await age.generateX25519Identity();
    fs.writeFileSync(this.at('key.txt'), identity);
    this.recipient = await age.identityToRecipient(identity);
    const flags = ['--repo', this.at('repo'), '--interval', '200ms', '--timeout', '15m'];
    this.shipper = new RunningCli(['snapshot', 'follow', servers.directory(0), ...flags, ...this.cluster()]);
    await until('a snapshot', async () => this.shipper.stdout.includes('"snapshot"'), 60_000);
  }
}

/** The processes whose command line names this directory, besides the tool's own. */
export function serversIn(directory: string): string[] {
  return fs.readdirSync('/proc').filter((pid) => {
    try {
      const line = fs.readFileSync(`/proc/${pid}/cmdline`, 'utf8');
      return line.includes(`${directory}/`) && !line.includes(BIN);
    } catch {
      return false;
    }
  });
}
