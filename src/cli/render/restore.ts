import { kubernetesSteps } from '../../engine/model/kubernetes.ts';
import { describeStateAsOf } from '../../engine/model/state-as-of.ts';
import { type RestoreReport, restoreFindings } from '../../engine/operations/restore/restore.ts';
import { manualLines, warningLines, capitals, checks, head, paragraphs } from './screen.ts';
import type { Lines, Style } from './style.ts';
import { listOf, formatPosition } from './words.ts';
import { showSize } from '../../engine/model/measure-words.ts';

const JUST_A_VALUE =
  'To get back only a value, leave the cluster running and skip the steps below: kv restore puts it back, and snapshot rehearse --shell reads it from a copy that can reach nothing';

/** The screen of `snapshot restore`. `replayed` describes the log that is applied, if there is one. */
export function* restoreLines(report: RestoreReport, style: Style, replayed: Iterable<string> = []): Lines {
  const { snapshot, into } = report;
  const { format, index, term, state } = snapshot;
  const isPreview = report.state === 'preview';
  const last = term === null ? (index ?? '?') : formatPosition(snapshot);
  const context = `${format}  last entry ${report.replay?.to ?? last}  ${showSize(snapshot.bytes)}`;
  const object = `${into}${isPreview ? ', nothing created' : ''}`;
  yield* head(style, capitals(report.state), object, context);
  yield* paragraphs(style, [
    ['from', `${snapshot.path}, ${snapshot.verdict}`],
    ['holds', heldWords(state)],
    ['reaches', `the state as of ${describeStateAsOf(report.asOf)}`],
  ]);
  yield* replayed;
  yield* paragraphs(style, [
    [
      'revision',
      report.bumpedRevision === undefined
        ? null
        : `bumped ${isPreview && report.replay ? 'after the replay' : `to ${isPreview ? 'at least ' : ''}${report.bumpedRevision}`}, so that watchers start over`,
    ],
    ['needs', (snapshot.needs ?? []).map(({ detail }) => detail)],
    ['member', memberWords(report)],
  ]);
  yield* checks(style, report.checks);
  yield* paragraphs(style, [['note', report.notes]]);
  yield* warningLines(restoreFindings(report), style);
  yield* remainingSteps(report, style);
}

function heldWords(state: RestoreReport['snapshot']['state']): string | null {
  if (state?.revision == null) return null;
  return `${state.keys ?? '?'} ${state.keys === 1 ? 'key' : 'keys'} at revision ${state.revision}, hash ${state.hash ?? '?'}`;
}

function memberWords({ member, state, hasRandomIds }: RestoreReport): string {
  const isDrawn = state === 'preview' && hasRandomIds === true;
  const id = isDrawn ? 'a new id' : (member.id ?? 'a new id, in a new generation');
  const name = member.name === null || member.name === member.id ? id : `${member.name} (${id})`;
  const cluster = isDrawn ? ', in a new cluster' : member.clusterId === null ? '' : `, cluster ${member.clusterId}`;
  const generation = member.generation === undefined ? '' : `, generation ${member.generation}`;
  const at = member.addresses.length === 0 ? '' : `, at ${member.addresses.join(' ')}`;
  return `${name}, alone${cluster}${generation}${at}`;
}

/** What the operator does before and after the start of the restored member. */
function* remainingSteps(report: RestoreReport, style: Style): Lines {
  const { others, endpoint } = report.regrowth;
  const hosts =
    others.length === 0
      ? 'each other host of the old cluster'
      : `the ${others.length === 1 ? 'host' : 'hosts'} of ${listOf(others.map(({ name }) => name))}`;
  yield* paragraphs(style, [['one value', JUST_A_VALUE]]);
  const heading = `Only if it is to replace the old cluster: before you start it, on ${hosts}:`;
  yield* manualLines(heading, report.otherHosts, style);
  const guesses =
    endpoint === null
      ? 'Fill in its name, its address and an endpoint'
      : 'Its name and the addresses are guesses from the snapshot';
  const afterwards = [
    ...(report.kubernetes === undefined ? [] : kubernetesSteps(report.kubernetes)),
    `Add the other members one at a time, with "member add"${report.host === undefined ? ' on this host' : ''}. ${guesses}; with TLS, add --cacert, --cert and --key`,
  ].map((text) => `${text}.`);
  yield* manualLines('After you have started it:', [...(report.afterStart ?? []), ...afterwards], style);
  // The command gets its own line and is never wrapped, so that it can be copied.
  if (report.state !== 'preview')
    yield* [
      `  On ${report.host ?? 'this host'}, point its usual unit or manifest at this directory, or start it:`,
      report.start,
    ];
}
