import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { TlsMaterial } from '../../src/engine/raft/adapters/grpc-transport.ts';
import type { Envelope } from '../helpers/cli.ts';
import { pause } from '../helpers/pause.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { adviceIn, commandOf, shellWords } from './advice.ts';
import type { ScenarioCluster, Task } from './cluster.ts';
import { Tool } from './tool.ts';
import { assertNoFalseHealth, FalseHealthError, type Trouble } from './trouble.ts';

export type Answer<T = unknown> = Envelope<T> & { readonly words: readonly string[] };

/** Throws unless the answer is true. Each judge knows the type of its command's data. */
export type Judge = (answer: Answer<never>) => void | Promise<void>;

export const LOOKS = ['member list', 'leader show', 'doctor', 'snapshot save', 'upgrade plan'] as const;
export type Look = (typeof LOOKS)[number];

/** What each command has to say about one state of the cluster. */
export type Truth = Readonly<Record<Look, Judge>>;

export interface Following {
  /** Whether advice with `--execute` is followed too. */
  readonly executes?: boolean;
  /** The member on whose host `doctor host` is typed. */
  readonly ill?: number;
}

/** Servers take up to a minute to notice a change. */
const NOTICE_MS = 60_000;
/** After that, only a busy machine can make an answer differ. */
const RETRY_MS = Number(process.env['RAFT_INSPECTOR_SCENARIO_RETRY_MS'] ?? 45_000);
const SHOWS_COMMANDS = process.env['RAFT_INSPECTOR_SCENARIO_LOG'] === '1';

function taskOf(id: string): Task {
  if (id === 'snapshot save') return 'backup';
  return ['member list', 'leader show', 'doctor'].includes(id) ? 'look' : 'change';
}

/** Types commands, each with the credentials for its task, and follows the advice that they print. */
export class Operator {
  readonly home = fs.realpathSync(temporaryDirectory('raft-inspector-operator-'));
  /** The endpoints that the operator names. */
  endpoints: readonly string[];
  /** Further flags for `upgrade plan`. */
  planFlags: readonly string[] = [];
  /** What the servers have shown to be wrong. While it is set, the first answer that denies it fails the test. */
  trouble: Trouble | null = null;
  private readonly tool = new Tool(this.home);
  private files = 0;
  private hasRehearsed = false;

  constructor(
    private readonly cluster: ScenarioCluster,
    private readonly kind: string,
  ) {
    this.endpoints = cluster.endpoints;
  }

  useCertificate({ ca, certificate, key }: TlsMaterial): void {
    for (const [name, text] of Object.entries({ 'ca.crt': ca, 'me.crt': certificate, 'me.key': key }))
      fs.writeFileSync(this.file(name), text, { mode: 0o600 });
  }

  file(name: string): string {
    return path.join(this.home, name);
  }

  get connection(): string[] {
    return ['--endpoint', this.endpoints.join(','), '--cacert', 'ca.crt', '--cert', 'me.crt', '--key', 'me.key'];
  }

  /** Runs exactly these words. `secret` replaces the token or password for the task. */
  async type<T = never>(words: readonly string[], secret?: string | null): Promise<Answer<T>> {
    const given = secret === undefined ? this.cluster.secret(taskOf(commandOf(words).id)) : secret;
    const { program, variable } = this.cluster;
    const ran = await this.tool.run([...words, '--json'], {
      ...(given !== null && { [variable]: given }),
      ...(program !== null && { [`${this.kind.toUpperCase()}_BINARY`]: program }),
    });
    assert.ok(ran.stdout.startsWith('{'), `${words.join(' ')} gave no JSON: ${ran.stdout}${ran.stderr}`);
    const answer = { ...(JSON.parse(ran.stdout) as Envelope<T>), words };
    if (SHOWS_COMMANDS) console.error(`$ ${words.join(' ')}\n${JSON.stringify(JSON.parse(ran.stdout))}`);
    assert.notEqual(answer.exit.code, 1, ran.stdout);
    if (given !== null) assert.ok(!`${ran.stdout}${ran.stderr}`.includes(given), 'the secret was printed');
    if (this.trouble !== null) assertNoFalseHealth(commandOf(words).id, answer, this.trouble);
    return answer;
  }

  /** Runs a command on the cluster. */
  run<T = never>(...words: string[]): Promise<Answer<T>> {
    return this.type<T>([...words, ...this.connection, '--cluster-kind', this.kind]);
  }

  look<T = never>(look: Look, secret?: string | null): Promise<Answer<T>> {
    const output = (ending: string): string[] => ['-o', `${(this.files += 1)}.${ending}`];
    const words = look.split(' ');
    if (look === 'snapshot save') words.push(...output('snap'));
    if (look === 'upgrade plan') words.push('--to', this.cluster.version, ...output('json'), ...this.planFlags);
    return this.type<T>([...words, ...this.connection, '--cluster-kind', this.kind], secret);
  }

  /** Lists the members without naming the product. */
  async detect(truth: Truth): Promise<void> {
    await judged(() => this.type(['member', 'list', ...this.connection]), truth['member list']);
  }

  /** Waits until `member list` shows the state. */
  settle(truth: Truth): Promise<Answer> {
    return judged(() => this.look('member list'), truth['member list'], NOTICE_MS + RETRY_MS);
  }

  /** Runs one command until it tells the truth. */
  expect(look: Look, truth: Truth): Promise<Answer> {
    return judged(() => this.look(look), truth[look], RETRY_MS);
  }

  /** Runs every command that only looks, and then all their advice. All faults are reported together. */
  async examine(truth: Truth, following: Following = {}): Promise<void> {
    const list = await this.settle(truth);
    const [faults, done]: [string[], Set<string>] = [[], new Set()];
    for (const look of LOOKS)
      await (look === 'member list' ? Promise.resolve(list) : this.expect(look, truth))
        .then((answer) => this.follow(answer, truth, following, done))
        .catch((error: Error) => faults.push(error.message));
    assert.ok(faults.length === 0, faults.join('\n\n'));
  }

  /** Runs the advice in an answer as it is printed, and the advice of that advice. */
  async follow(answer: Answer, truth: Truth, following: Following = {}, done = new Set<string>()): Promise<void> {
    for (const line of adviceIn(answer)) {
      // Hosts are reached through ssh, which the tests in test/hosts cover.
      if (done.has(line) || / --host /.test(line)) continue;
      done.add(line);
      const source = `"${line}", advised by ${answer.command}`;
      assert.doesNotMatch(line, /<[a-z: ]+>/i, `${source}, leaves a value open`);
      const [program, ...words] = shellWords(line.replace(/^sudo /, ''));
      if (program === 'open' && fs.existsSync(this.file(words[0] ?? ''))) continue;
      assert.equal(program, 'raft-inspector', `${source}, is not a command of the tool`);
      if (words.includes('--execute') && following.executes !== true) continue;
      const next = await this.followOne(words, source, truth, following);
      if (next !== null) await this.follow(next, truth, following, done);
    }
  }

  private async followOne(words: string[], source: string, truth: Truth, { ill = 0 }: Following) {
    const { id, needsEndpoint } = commandOf(words);
    if (words.includes('--help')) {
      assert.equal((await this.tool.run(words, {})).code, 0, source);
      return null;
    }
    if (id === 'doctor host') {
      // All members share this machine, so the directory stands for the host. What it finds depends on the machine.
      const { exit, error } = await this.type([...words, this.cluster.directory(ill), '--no-write']);
      assert.ok(error === undefined, `${source}, ended with ${exit.code}: ${error?.message}`);
      return null;
    }
    if (id === 'snapshot rehearse') {
      // It does not depend on the state of the cluster, so once is enough.
      if (this.hasRehearsed) return null;
      this.hasRehearsed = true;
      // Without its keys, Vault starts and stays sealed.
      const code = this.cluster.seal === null ? 0 : 11;
      return judged(
        () => this.type(words, null),
        ({ exit, data }: Answer<{ server: string | null }>) => assert.ok(exit.code === code && data.server, source),
      );
    }
    // Without an endpoint, the command would ask whatever listens on the usual ports of this machine.
    assert.ok(!needsEndpoint || words.includes('--endpoint'), `${source}, does not name the cluster`);
    const look = LOOKS.find((each) => each === id);
    const run = async (): Promise<Answer<never>> => {
      if (look === 'snapshot save' || look === 'upgrade plan') fs.rmSync(this.outputOf(words), { force: true });
      return this.confirming(words);
    };
    const works: Judge = ({ exit }) => assert.equal(exit.code, 0, `${source}, failed`);
    if (!words.includes('--execute')) return judged(run, look === undefined ? works : truth[look]);
    // A change is repeated only if the servers were too slow for it to begin.
    const answer = await judged(run, ({ exit }) => assert.notEqual(exit.code, 6, source));
    return judged(async () => answer as Answer<never>, works, 0);
  }

  /** At a terminal, the operator would be asked to type the id of the cluster. */
  private async confirming(words: readonly string[]): Promise<Answer<never>> {
    const answer = await this.type(words);
    const id = answer.exit.code === 2 ? /--confirm ([\w-]+)/.exec(answer.error?.hint ?? '')?.[1] : undefined;
    return id === undefined ? answer : this.type([...words, '--confirm', id]);
  }

  /** The file that a command writes. */
  outputOf(words: readonly string[]): string {
    const at = words.findIndex((word) => word === '-o' || word === '--output');
    return this.file(at < 0 ? `upgrade-${this.cluster.version}.yaml` : (words[at + 1] ?? ''));
  }

  end(): void {
    this.tool.end();
    fs.rmSync(this.home, { recursive: true, force: true });
  }
}

/**
 * Repeats a command until its answer passes, and prints each kind of wrong answer that it has let go. The failure shows
 * the last answer. A false "healthy" is never repeated.
 */
export async function judged(run: () => Promise<Answer<never>>, judge: Judge, withinMs = RETRY_MS): Promise<Answer> {
  const startedAt = performance.now();
  const printed = new Set<string>();
  for (;;) {
    const answer = await run();
    try {
      await judge(answer);
      if (printed.size > 0) console.log(`      right after ${Math.round(performance.now() - startedAt)} ms`);
      return answer;
    } catch (cause) {
      if (cause instanceof FalseHealthError) throw cause;
      const { words, exit, error, data, findings } = answer;
      const shown = JSON.stringify({ exit, error, data, findings });
      const { message } = cause as Error;
      if (performance.now() >= startedAt + withinMs)
        throw new Error(`${words.join(' ')}: ${message}\n${shown}`, { cause });
      const line = `${commandOf(words).id}, exit ${exit.code}: ${message.replaceAll(/\s+/g, ' ').slice(0, 200)}`;
      if (!printed.has(line)) console.log(`      repeated after a wrong answer: ${line}`);
      printed.add(line);
    }
    await pause(1000);
  }
}
