import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import InspectFsck from '../../src/commands/inspect/fsck.ts';
import InspectMember from '../../src/commands/inspect/member.ts';
import RecoverCollect from '../../src/commands/recover/collect.ts';
import RecoverPick from '../../src/commands/recover/pick.ts';
import RecoverPlan from '../../src/commands/recover/plan.ts';
import SnapshotVerify from '../../src/commands/snapshot/verify.ts';
import { RefusedError } from '../../src/engine/errors.ts';
import { parsePlan } from '../../src/engine/operations/install/plan/plan-file.ts';
import { applyPlan } from '../../src/engine/operations/install/apply.ts';
import { OFFLINE_WORLD } from '../../src/engine/operations/install/world.ts';
import { type Assessment } from '../../src/engine/model/assessment.ts';
import { assessMember } from '../../src/engine/cluster/disks/verdict.ts';
import type { Evidence } from '../../src/engine/model/evidence.ts';
import type { Finding } from '../../src/engine/model/finding.ts';
import type { MemberReport } from '../../src/engine/model/member-report.ts';
import { answerOf } from '../helpers/answer.ts';
import { copyIfShared, fixtureDisks } from './disks.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

interface Judged {
  report: MemberReport;
  findings: Finding[];
  assessment: Assessment;
}

const STRANGER_RULES = ['foreign-cluster', 'older-generation'];

const pathOf = (place: string): string => place.slice(place.indexOf('=') + 1);
const labelOf = (place: string): string => place.slice(0, place.indexOf('='));
const errorsOf = (findings: readonly Finding[], label: string): string[] =>
  findings
    .filter((finding) => finding.severity === 'error' && finding.member === label)
    .map((finding) => `${finding.rule}: ${finding.message}`);

/** What `inspect member` says of each disk is what every other command is held to. */
async function judge(places: string[]): Promise<Map<string, Judged>> {
  const { answer, error } = await answerOf(InspectMember, places);
  assert.equal(error, null);
  const { members } = answer?.data as { members: MemberReport[] };
  return new Map(
    members.map((report) => {
      const findings = (answer?.findings ?? []).filter((finding) => finding.member === report.label);
      return [report.label, { report, findings, assessment: assessMember(report, findings) }];
    }),
  );
}

describe('one verdict on a disk', function () {
  let scratch = '';
  before(() => {
    scratch = temporaryDirectory('raft-inspector-verdict-');
  });
  after(() => fs.rmSync(scratch, { recursive: true, force: true }));

  for (const { name, places } of fixtureDisks()) {
    describe(name, () => {
      let judged: Map<string, Judged>;
      before(async () => {
        judged = await judge(places);
      });

      it('inspect member: health, errors and a start that fails fit each other', () => {
        for (const [label, { report, findings, assessment }] of judged) {
          const errors = errorsOf(findings, label);
          if (report.health === 'ok' || report.health === 'torn-tail')
            assert.deepEqual(errors, [], `${label} is ${report.health}`);
          if (report.serverStarts === false)
            assert.notDeepEqual(errors, [], `${label} does not start, and no error says so`);
          if (errors.length > 0 || report.serverStarts === false) assert.equal(assessment.isWhole, false, label);
        }
      });

      it('inspect fsck finds what inspect member finds', async () => {
        const { answer } = await answerOf(InspectFsck, places);
        for (const [label, { findings }] of judged) {
          // Where members are only shown, that one belongs to another cluster is a warning.
          const own = (answer?.findings ?? []).filter(({ rule }) => !STRANGER_RULES.includes(rule));
          const fsck = errorsOf(own, label);
          for (const error of errorsOf(findings, label))
            assert.ok(fsck.includes(error), `${label}: fsck misses "${error}"`);
          if (errorsOf(findings, label).length === 0) assert.deepEqual(fsck, [], label);
        }
      });

      it('recover pick ranks by the same verdict, and sends nobody to start what does not start', async () => {
        const { answer, error } = await answerOf(RecoverPick, places);
        assert.equal(error, null);
        const report = answer?.data as { ranking: { label: string; health: string }[]; advice: string[] };
        for (const { label, health } of report.ranking) assert.equal(health, judged.get(label)?.report.health, label);
        for (const sentence of report.advice.filter((text) => /\bstart (?:it|them)\b/i.test(text)))
          for (const [label, { assessment }] of judged)
            if (!assessment.isWhole)
              assert.ok(!sentence.split(/[^\w.-]+/).includes(label), `${label} is not whole: ${sentence}`);
      });

      it('recover collect writes it down', async () => {
        const { error } = await answerOf(RecoverCollect, [
          ...places,
          '-o',
          path.join(scratch, `${name.replaceAll('/', '-')}-evidence`),
        ]);
        assert.equal(error, null);
        const home = path.join(scratch, `${name.replaceAll('/', '-')}-evidence`);
        const files = fs.statSync(home).isDirectory()
          ? fs.readdirSync(home).map((file) => path.join(home, file))
          : [home];
        for (const file of files) {
          const { report, findings } = JSON.parse(fs.readFileSync(file, 'utf8')) as Evidence;
          const known = judged.get(report.label) as Judged;
          assert.deepEqual(assessMember(report, findings), known.assessment, report.label);
        }
      });

      for (const place of places) {
        const label = labelOf(place);
        it(`recover plan of ${label} alone, and what apply makes of it`, async () => {
          const file = path.join(scratch, `${name.replaceAll('/', '-')}-${label}.json`);
          const { assessment, report } = judged.get(label) as Judged;
          const source = `${label}=${copyIfShared(pathOf(place), scratch)}`;
          let { error } = await answerOf(RecoverPlan, [source, '-o', file]);
          if (report.health === 'unreadable') assert.notEqual(error, null);
          if (error instanceof RefusedError && error.rule === 'quorum-present') {
            assert.equal(assessment.isWhole, true, error.message);
            ({ error } = await answerOf(RecoverPlan, [source, '-o', file, '--override', 'quorum-present']));
          }
          if (error !== null) return;
          const into = path.join(scratch, `${name.replaceAll('/', '-')}-${label}`);
          const plan = await parsePlan(fs.readFileSync(file, 'utf8'), file);
          await applyPlan(plan, { caseDir: null, overrides: [], into }, OFFLINE_WORLD);
          const [made] = [...(await judge([`made=${into}`])).values()];
          assert.notEqual(made?.report.serverStarts, false, made?.report.serverSays ?? 'it does not start');
          fs.rmSync(into, { recursive: true, force: true });
        });

        it(`snapshot verify of ${label}`, async () => {
          const { answer } = await answerOf(SnapshotVerify, [pathOf(place)]);
          const { report } = judged.get(label) as Judged;
          const { snapshots } = (answer?.data ?? { snapshots: [] }) as {
            snapshots: { path: string; verdict: string }[];
          };
          const bad = snapshots.filter((snapshot) => snapshot.verdict === 'bad').map((snapshot) => snapshot.path);
          // A server may start without one of its snapshots: the file is bad all the same, and its report says so.
          const told = report.snapshots.filter(({ status }) => status === 'bad').map(({ file }) => path.basename(file));
          const untold = bad.filter((file) => !told.includes(path.basename(file)));
          if (report.health === 'ok') assert.deepEqual(untold, [], `${label} is ok`);
        });
      }
    });
  }
});
