import assert from 'node:assert/strict';
import fs from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { Result } from '../bed/bed.ts';
import type { Release } from './chart.ts';

const COMMAND = /^(?:Next:)? +((?:kubectl|raft-inspector) .*)$/gm;
const UNSEAL = /kubectl \S.*? operator unseal/g;
const COMMAND_LIMIT_MS = 600_000;

export interface Screen extends Result {
  readonly text: string;
  /** Whether the tool has carried out a change. */
  readonly isChange: boolean;
}

/** The commands that stand on lines of their own. After `Next:`, only those count. */
export function findPrinted({ text }: Screen): string[] {
  const next = text.search(/^Next:/m);
  return [...text.slice(Math.max(next, 0)).matchAll(COMMAND)].map((match) => match[1]!);
}

/** Somebody who knows only the guide and the screens. Everything that they type and see goes into a transcript. */
export class User {
  /** How many commands were typed in this journey, without those that unseal. */
  commands = 0;
  /** What had to be done in this journey although neither a screen nor the guide has the command for it. */
  unprinted: string[] = [];
  /** The last screen of a `recover run` that changed something. */
  lastRecovery: Screen | null = null;
  readonly directory: string;

  constructor(
    public release: Release,
    private readonly transcript: string,
  ) {
    this.directory = fs.mkdtempSync(release.bed.laptopPath('user-'));
  }

  note(text: string): void {
    fs.appendFileSync(this.transcript, `${text}\n`);
  }

  /** Types a command of the guide, for this StatefulSet. */
  run(words: string): Promise<Screen> {
    return this.type(`raft-inspector ${words} --statefulset ${this.release.namespace}/${this.release.name}`);
  }

  /** Types a line, and unseals each pod that the command asks for while it runs. */
  async type(line: string): Promise<Screen> {
    const { bed, chart } = this.release;
    if (!line.includes('operator unseal')) this.commands++;
    const options = { cwd: this.directory, env: await chart.environment(this.release) };
    // There is no terminal to type the key into, so it becomes an argument.
    const withKey = (text: string): string => text.replaceAll(UNSEAL, `$& ${this.release.secret('unseal-key')}`);
    const startedAt = Date.now();
    const running = bed.spawnOnLaptop(['sh', '-c', `exec 2>&1; ${withKey(line)}`], options);
    for (let answered = 0; !running.hasEnded; await delay(200)) {
      if (Date.now() - startedAt > COMMAND_LIMIT_MS) await running.killGroup('SIGINT');
      const asked = line.includes('--execute') ? (running.stdout.match(UNSEAL) ?? []) : [];
      if (answered < asked.length) await bed.laptop(withKey(asked[answered++]!), options);
    }
    const result = await running.ended;
    this.note(`$ ${line}\n${result.stdout}[exit ${result.code}, ${Math.round((Date.now() - startedAt) / 1000)} s]\n`);
    const screen = { ...result, text: result.stdout, isChange: result.code === 0 && line.includes('--execute') };
    if (/recover run .*--execute/.test(line)) this.lastRecovery = screen;
    return screen;
  }

  /** Types what a screen prints, and what those commands print in turn, until a change has succeeded. */
  async follow(screen: Screen, depth = 0): Promise<Screen> {
    let last = screen;
    if (depth > 3) return last;
    for (const line of findPrinted(screen).filter((each) => !/<[\w :-]+>/.test(each))) {
      last = await this.type(line);
      if (last.isChange) break;
      if (line.startsWith('raft-inspector') && !line.startsWith('raft-inspector doctor')) {
        last = await this.follow(last, depth + 1);
        if (last.isChange) break;
      }
      // Whoever has changed an object watches its pods for a moment.
      else if (line.startsWith('kubectl') && !line.includes('operator unseal')) await delay(15_000);
    }
    return last;
  }

  /** Follows a screen to a change that must succeed. */
  async complete(screen: Screen): Promise<Screen> {
    const last = await this.follow(screen);
    assert.equal(last.code, 0, `the last command ended with ${last.code}`);
    return last;
  }

  /** Runs `doctor` and follows it, until it finds no fault. */
  async repair(): Promise<void> {
    for (let round = 0; round < 4; round++) {
      const screen = await this.run('doctor');
      if (screen.code === 0) return;
      await this.follow(screen);
      if (await this.isHealthySoon()) return;
    }
    assert.fail('doctor still finds a fault after four rounds');
  }

  private isHealthySoon(): Promise<boolean> {
    return this.release.waitHealthy({ unseal: false, withinMs: 30_000 }).then(
      () => true,
      () => false,
    );
  }
}
