import fs from 'node:fs';
import path from 'node:path';
import type { Answer } from '../../cli/frame/base-command.ts';
import { CaseCommand, caseFlags } from '../../cli/recover/case-command.ts';
import { escapeJson, hashKey } from '../../cli/frame/escape.ts';
import { outputFlag, placeArg } from '../../cli/flags/common.ts';
import { refuseExisting, writeOutput } from '../../cli/flags/output-file.ts';
import { hostErrors, openNamed, originals, placeErrors, placeFlags } from '../../cli/flags/places.ts';
import { hang } from '../../cli/render/screen.ts';
import { UsageError } from '../../engine/errors.ts';
import { type Evidence, evidenceText } from '../../engine/model/evidence.ts';
import {
  caseDirectory,
  refuseFileInsideData,
  refuseInsideData,
} from '../../engine/operations/install/case/case-directory.ts';
import { CASE_EVIDENCE } from '../../engine/operations/install/case/case-files.ts';
import { surveyDisks } from '../../engine/cluster/pick/open-survey.ts';
import { fileNameFor } from '../../engine/model/file-names.ts';
import { command } from '../../engine/model/command.ts';
import { showSize } from '../../engine/model/measure-words.ts';

export interface CollectReport {
  files: ReturnType<typeof describeFile>[];
}

export default class RecoverCollect extends CaseCommand<CollectReport> {
  static override summary = "Summarise a member's data in a small evidence file";
  static override description = `Use evidence files to choose a source on another machine: recover pick and recover plan
accept them in place of data directories.

The file contains no values. It contains the top-level prefixes of keys, and one full key if exactly one entry is in
doubt (may or may not be committed). It is not written next to the data unless you ask for that with -o.`;
  static override examples = ['/var/lib/etcd', 'etcd-1:/var/lib/etcd etcd-2:/var/lib/etcd -o evidence'];
  static override commonFlags = ['output', 'from'];
  static override strict = false;
  static override args = { place: placeArg() };
  static override flags = {
    output: outputFlag('<[host:]file or dir>', 'File to write, or a directory for several members; - for stdout'),
    ...caseFlags,
    ...placeFlags,
  };

  protected async execute(): Promise<Answer<CollectReport>> {
    const { argv, flags } = await this.parse(RecoverCollect);
    const places = argv as string[];
    const opened = await openNamed(places, flags, { progress: this.progress });
    const errors = placeErrors(opened);
    if (errors[0] !== undefined && errors.length === opened.length) throw errors[0];
    const disks = await surveyDisks(opened, {
      tool: this.config.version,
      ...(this.globals.redact === 'all' ? { showKey: hashKey } : {}),
    });
    const written = disks.filter((disk) => disk.evidence.report.health !== 'unreadable' || disk.reading);
    const clusterId =
      written.find((disk) => disk.evidence.report.clusterId !== null)?.evidence.report.clusterId ?? null;
    if (flags.output === '-') return this.toStdout(written.map((disk) => disk.evidence));
    const caseDir = caseDirectory(flags.case, clusterId, written[0]?.evidence.report.label ?? 'unknown');
    const directories = originals(opened);
    this.keepIn(caseDir, directories);
    if (flags.output === undefined || flags.case !== undefined) refuseInsideData(this.readers, caseDir, directories);
    if (flags.output !== undefined) refuseFileInsideData(flags.output, directories);
    const home = path.join(caseDir, CASE_EVIDENCE);
    const files = written.map(({ evidence }) => ({
      evidence,
      file: outputPath(flags.output, home, evidence.report.label, written.length),
    }));
    for (const { file } of files) refuseExisting(file);
    const data: CollectReport = { files: [] };
    for (const { evidence, file } of files) {
      const text = evidenceText(evidence);
      await writeOutput(file, text);
      data.files.push(describeFile(evidence, file, text));
    }
    return {
      data,
      findings: disks.flatMap((disk) => disk.evidence.findings),
      exits: hostErrors(opened).map((error) => error.exitCode),
      next: [
        ...errors.flatMap((error) => error.next),
        command(
          'recover pick',
          data.files.map((file) => file.path),
          { explain: true },
        ),
      ],
      screen: function* (style) {
        yield `${style.strong('COLLECTED')}  ${data.files.length} of ${opened.length} members`;
        for (const file of data.files)
          yield `  ${file.label}  ${file.path}  ${showSize(file.bytes)}  sha256 ${file.digest.slice(0, 12)}`;
        for (const { message, hint } of errors) yield* hang(style, `  ${style.bad('ERROR')}  `, `${message}. ${hint}`);
      },
    };
  }

  /**
   * Prints the evidence itself. Reading over ssh uses this, so that nothing is written on the remote host.
   */
  private toStdout(evidences: readonly Evidence[]): Answer<CollectReport> {
    const [only] = evidences;
    if (only === undefined || evidences.length > 1)
      throw new UsageError('-o - takes one data directory', 'Name a directory with -o, or run it once for each');
    if (this.globals.json || this.globals.format !== undefined)
      throw new UsageError('-o - prints the evidence itself, which is JSON already', 'Leave --json and --format out');
    const text = evidenceText(only);
    return {
      data: { files: [describeFile(only, '-', text)] },
      findings: only.findings,
      findingsDecide: false,
      screen: () => escapeJson(text).trimEnd().split('\n'),
    };
  }
}

function describeFile({ report: { label, health, lastEntry }, digest }: Evidence, file: string, text: string) {
  return { label, path: file, bytes: Buffer.byteLength(text), digest, health, lastEntry };
}

function outputPath(output: string | undefined, home: string, label: string, many: number): string {
  const name = `${fileNameFor(label)}.json`;
  if (output === undefined) return path.join(home, name);
  const isDirectory = many > 1 || output.endsWith('/') || (fs.existsSync(output) && fs.statSync(output).isDirectory());
  return isDirectory ? path.join(output, name) : output;
}
