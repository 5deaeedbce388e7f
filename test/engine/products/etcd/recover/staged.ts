import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { execFileSync } from 'node:child_process';
import type { CheckLine } from '../../../../../src/engine/model/check-line.ts';
import { etcdReader } from '../../../../../src/engine/products/etcd/disk/reader.ts';
import { chooseTarget, targetNamed } from '../../../../../src/engine/operations/install/plan/targets.ts';
import type { Decision, TargetDraft } from '../../../../../src/engine/disk/recovery-target.ts';
import { treeFingerprint } from '../../../../helpers/tree-fingerprint.ts';
import { FileSource } from '../../../../../src/engine/system/file-source.ts';
import { readEtcdDb, type EtcdDb } from '../../../../../src/engine/products/etcd/disk/db/index.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

/** A decision as a plan makes it, without a pick before it. It keeps the revision, unless `changes` raise it. */
export function decisionFor(directory: string, changes: Partial<Decision> = {}): Decision {
  const { report } = etcdReader.read(directory, { depth: 'log' });
  return {
    inDoubt: 'keep',
    keepTo: (report.heldTo ?? report.lastEntry).index,
    floor: report.commitFloor,
    newClusterId: 'auto',
    bumpRevision: null,
    revisions: { isBumpOff: true, mayLoseWrites: true, known: [] },
    selfAddress: null,
    newAddresses: null,
    raftProtocol: null,
    serverId: report.memberId,
    members: report.confState?.members ?? [],
    targetMembers: 3,
    highestTerm: report.hardState.currentTerm,
    why: { verdict: 'unknown', proof: '', statement: '', facts: [] },
    clusterId: report.clusterId,
    planId: '00000000-0000-4000-8000-000000000000',
    now: new Date(0),
    randomHex: (chars) => '5a'.repeat(chars).slice(0, chars),
    ...changes,
  };
}

/** Plans, builds aside in a copy (a server would write through hard links), and checks. The caller removes `directory`'s parent. */
export async function stage(
  source: string,
  changes: Partial<Decision> = {},
  depth: 'full' | 'log' = 'full',
): Promise<{ draft: TargetDraft; directory: string; checks: CheckLine[]; parent: string }> {
  const reading = etcdReader.read(source, { depth });
  const given = { dataDir: source, reading };
  const draft = await (await chooseTarget(given)).draft(given, decisionFor(source, changes));
  const parent = temporaryDirectory('raft-inspector-staged-');
  const directory = path.join(parent, path.basename(source));
  execFileSync('cp', ['-r', source, directory]);
  for (const { path: below, kind } of draft.changes) if (kind !== 'create') fs.rmSync(path.join(directory, below));
  const target = await targetNamed(draft.kind).load();
  const parameters = JSON.parse(JSON.stringify(draft.parameters)) as Record<string, unknown>;
  await target.build({ dataDir: source, into: directory, parameters });
  return { draft, directory, parent, checks: await target.check(directory, draft.outcome, parameters) };
}

/** The same, held to leave the source as it was and to pass its checks; `made` gets what is to be removed. */
export async function stageWhole(root: string, changes: Partial<Decision>, made: string[]) {
  const before = treeFingerprint(root, 'bytes');
  const result = await stage(root, changes);
  made.push(result.parent);
  assert.deepEqual(failures(result.checks), []);
  assert.deepEqual(treeFingerprint(root, 'bytes'), before, 'the source is as it was');
  return result;
}

export function failures(checks: readonly CheckLine[]): string[] {
  return checks.filter(({ ok }) => ok !== true).map(({ name, detail }) => `${name}: ${detail}`);
}

/** The state of a data directory, read whole. */
export function dbOf(directory: string): EtcdDb {
  using source = FileSource.open(path.join(directory, 'member/snap/db'));
  return readEtcdDb(source, { depth: 'full' });
}
