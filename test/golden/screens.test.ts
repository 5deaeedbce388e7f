import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { help } from '../../src/cli/help/help.ts';
import type { Described } from '../../src/cli/help/pages.ts';
import { FLAG_TOPICS, TOPICS } from '../../src/cli/help/topics.ts';
import { ensureBuilt, ROOT } from '../helpers/cli.ts';
import { corpusCases, truthOf, unpackCase } from '../helpers/corpus.ts';
import { keyText } from '../helpers/sample-keys.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { isolationMissing } from '../helpers/without-network.ts';
import { GOLDEN, isUpdating, Transcript } from './transcript.ts';

const NATIVE = path.join(ROOT, 'fixtures/native');
const NATIVE_CASES = fs.readdirSync(NATIVE).filter((name) => name !== 'README.md');
/**
 * These cases, and all of the embedded engine, record every command with its JSON. They cover each store and each kind of trouble. The other
 * cases record only the verdicts and the plan, because every command on every case would take twice as long.
 */
const DETAILED = [
  'consul/quorum-loss-187',
  'consul/term-trap-187',
  'etcd/bit-flips-34',
  'etcd/divergent-tail-3530',
  'etcd/foreign-member-3516',
  'etcd/membership-3614',
  'etcd/missing-snap-34',
  'etcd/quorum-loss-3516',
  'etcd/separate-wal-34',
  'hashicorp-raft/bad-snapshot-112',
  'hashicorp-raft/config-history-150',
  'hashicorp-raft/divergent-tail-150',
  'hashicorp-raft/quorum-loss-112',
  'hashicorp-raft/wal-bit-flips-173',
];

/** The two cases of several hundred megabytes would take a third of the whole run. The tests of the corpus cover them. */
const RECORDED = corpusCases().filter((name) => !['etcd/missing-segment-34', 'etcd/multi-segment-34'].includes(name));

const BRIEF = RECORDED.filter((name) => !DETAILED.includes(name));

const CORPUS_CASES = [...DETAILED, ...BRIEF];

/** Runbooks are long and much alike, so one case of each product has the formats other than Markdown. */
const IN_ALL_RUNBOOK_FORMATS = [
  'consul/quorum-loss-187',
  'etcd/quorum-loss-3516',
  'hashicorp-raft/quorum-loss-112',
  'native/v1-healthy',
];

/** Screens that only one case can show. */
const EXTRA_SCREENS: Readonly<Record<string, string[]>> = {
  'etcd/bit-flip-3516': ['inspect', 'log', 'n1', '--around', '2172'],
  'etcd/divergent-tail-34': ['inspect', 'timeline', 'n1', 'n2', 'n3'],
};

interface MemberCase {
  name: string;
  members: string[];
  isDetailed: boolean;
  /** Flags for every command that reads the members. */
  flags: string[];
  /** The server id of each member whose data does not contain it. */
  serverIds?: Record<string, string> | undefined;
}

function recordInspection(transcript: Transcript, { members, flags, isDetailed }: MemberCase): void {
  const first = members.slice(0, 1);
  transcript.screenAndJson('inspect', 'member', ...members, ...flags);
  for (const words of [
    ['inspect', 'fsck'],
    ['recover', 'pick', '--explain'],
  ]) {
    transcript.screen(...words, ...members, ...flags);
    if (isDetailed) transcript.json(...words, ...members, ...flags);
  }
  if (!isDetailed) return;
  transcript.screen('recover', 'pick', ...members, ...flags);
  if (members.length > 1) transcript.screenAndJson('recover', 'compare', ...members, ...flags);
  transcript.screenAndJson('inspect', 'log', ...first, '--tail', '3', ...flags);
  transcript.screenAndJson('inspect', 'membership', ...first, '--history', ...flags);
  transcript.screenAndJson('inspect', 'timeline', ...members, ...flags);
  transcript.screenAndJson('snapshot', 'list', ...members, ...flags);
  transcript.screenAndJson('snapshot', 'inspect', ...first, ...flags);
  transcript.screenAndJson('snapshot', 'verify', ...first, ...flags);
}

/** A recovery up to its preview. If the members together are refused, as a healthy majority is, the first one is taken as the only survivor. */
function recordRecovery(transcript: Transcript, { name, members, flags, serverIds, isDetailed }: MemberCase): void {
  const planFrom = (sources: string[]): string[] => {
    const ids = serverIds === undefined ? [] : sources.flatMap((source) => ['--id', `${source}=${serverIds[source]}`]);
    return ['recover', 'plan', ...sources, ...ids, ...flags];
  };
  let plan = planFrom(members);
  let { code } = transcript.screen(...plan, '-o', 'plan.json');
  if (code !== 0 && members.length > 1) {
    plan = planFrom(members.slice(0, 1));
    ({ code } = transcript.screen(...plan, '-o', 'plan.json'));
  }
  if (isDetailed) transcript.json(...plan, '-o', 'plan-2.json');
  if (code !== 0) return;
  transcript.screen('recover', 'apply', 'plan.json');
  if (!isDetailed) return;
  transcript.json('recover', 'apply', 'plan.json');
  transcript.screen('runbook', 'render', 'plan.json');
  if (!IN_ALL_RUNBOOK_FORMATS.includes(name)) return;
  transcript.json('runbook', 'render', 'plan.json');
  for (const format of ['sh', 'yaml']) transcript.screen('runbook', 'render', 'plan.json', '--format', format);
}

function recordMembers(transcript: Transcript, memberCase: MemberCase): void {
  recordInspection(transcript, memberCase);
  recordRecovery(transcript, memberCase);
  const extra = EXTRA_SCREENS[memberCase.name];
  if (extra !== undefined) transcript.screen(...extra);
}

function recordSnapshotFiles(transcript: Transcript, files: string[]): void {
  transcript.screenAndJson('snapshot', 'list', ...files);
  for (const file of files) for (const verb of ['inspect', 'verify']) transcript.screenAndJson('snapshot', verb, file);
}

const namesIn = (directory: string): string[] => fs.readdirSync(directory).sort();

describe('golden screens', function () {
  this.timeout(600_000);
  let transcript: Transcript;
  before(ensureBuilt);
  afterEach(() => transcript?.remove());

  it('help', () => {
    const manifest = JSON.parse(fs.readFileSync(path.join(ROOT, 'oclif.manifest.json'), 'utf8')) as {
      commands: Record<string, Described>;
    };
    const subjects = new Set([...Object.keys(TOPICS), ...Object.keys(manifest.commands)]);
    transcript = new Transcript();
    transcript.screen('--help');
    for (const topic of Object.keys(FLAG_TOPICS)) transcript.screen('help', topic);
    for (const id of [...subjects].sort())
      for (const length of ['short', 'full'] as const) {
        const stdout = `${help(id, Object.values(manifest.commands), length, 100).join('\n')}\n`;
        transcript.record([...id.split(':'), length === 'short' ? '-h' : '--help'], { code: 0, stdout, stderr: '' });
      }
    transcript.check('help');
  });

  describe('of fixtures', () => {
    before(function () {
      skipWithout(this, isolationMissing());
    });

    for (const name of CORPUS_CASES)
      it(name, () => {
        const fixture = unpackCase(name);
        const truth = truthOf(name) as { files?: object; cluster?: { node_ids?: Record<string, string> } };
        const [members, serverIds] = [namesIn(fixture), truth.cluster?.node_ids];
        transcript = new Transcript(fixture);
        if (truth.files !== undefined) recordSnapshotFiles(transcript, namesIn(fixture));
        else recordMembers(transcript, { name, members, serverIds, flags: [], isDetailed: DETAILED.includes(name) });
        transcript.check(name);
      });

    for (const name of NATIVE_CASES)
      it(`native/${name}`, () => {
        const fixture = path.join(NATIVE, name);
        const flags = name === 'v2-encrypted' ? ['--encryption-key-file', 'keys'] : [];
        transcript = new Transcript(fixture);
        fs.writeFileSync(transcript.pathTo('keys'), keyText(1), { mode: 0o600 });
        recordMembers(transcript, { name: `native/${name}`, members: namesIn(fixture), flags, isDetailed: true });
        transcript.check(`native/${name}`);
      });
  });

  it('has no golden file whose fixture is gone', () => {
    const known = ['help', ...RECORDED, ...NATIVE_CASES.map((name) => `native/${name}`)];
    const stale = fs
      .readdirSync(GOLDEN, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.txt') && !known.includes(file.slice(0, -'.txt'.length)));
    if (isUpdating) for (const file of stale) fs.rmSync(path.join(GOLDEN, file));
    else assert.deepEqual(stale, []);
  });
});
