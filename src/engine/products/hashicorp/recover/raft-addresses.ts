import { z } from 'zod';
import { RefusedError } from '../../../errors.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import type { FileChange } from '../../../model/plan.ts';
import type { MemberReading } from '../../../model/reading.ts';
import type { RaftServer } from '../disk/configuration.ts';
import type { RaftLayout } from '../disk/layout.ts';
import type {
  BuildRequest,
  Decision,
  RecoveryTarget,
  SourceDirectory,
  TargetDraft,
} from '../../../disk/recovery-target.ts';
import { neededLayout, refuseImpossible } from './common-rules.ts';
import { productOf } from './grow-back.ts';
import { hashLog, keptPart, refuseLeftBehind, type KeptPart } from './kept-log.ts';
import { buildLogEdit, change, fileChanges, planLogEdit } from './log-edit.ts';
import { counter, insidePath, keptLogSchema, logEditSchema, type LogEdit } from './log-edit-parameters.ts';
import { buildMeta, buildVault, metasToMove, vaultMoves } from './moved-snapshots.ts';
import { moved, movesOf, type Moves } from './moved-servers.ts';
import { keptLogLine, lastEntryLine, pageLines, termLine, tryReadResult } from './result-checks.ts';
import { refuseObstacles } from './side-files.ts';
import { movedHints } from './start-moved.ts';

const schema = z.strictObject({
  moves: z.record(z.string().min(1), z.string().min(1)),
  /** The configuration in force afterwards. */
  servers: z.array(
    z.strictObject({
      id: z.string().min(1),
      address: z.string().min(1),
      suffrage: z.union([z.literal(0), z.literal(1), z.literal(2)]),
    }),
  ),
  keptLog: keptLogSchema,
  last: counter,
  coveredTo: counter,
  term: counter,
  /** Null: no entry of the log names a server that moves. */
  edit: logEditSchema.nullable(),
  metas: z.array(insidePath),
  vault: insidePath.nullable(),
});
type Parameters = z.output<typeof schema>;

/**
 * All voters live and have new addresses: each configuration that this member holds, in log and snapshots, names them
 * at their new places. Positions, terms, votes and all other entries stay as they are. So members whose disks are
 * changed alike, one by one and in any order, agree on every entry as before, and Raft itself elects the one that holds
 * most: nothing is committed and nothing cut by the plan.
 */
export const raftAddressesTarget: RecoveryTarget = {
  serves: () => false, // the target of the store hands over to it when new addresses are given
  async draft(source, decision) {
    return draftAddresses(source, decision);
  },
  async build(request) {
    buildAddresses(request);
  },
  async check(directory, outcome, parameters) {
    const planned = schema.parse(parameters);
    const { reading, line } = tryReadResult(directory);
    if (reading === null) return [line];
    return [
      line,
      serversLine(reading, planned.servers),
      lastEntryLine(reading, outcome.lastEntry),
      keptLogLine(reading, planned.keptLog, planned.last, 'confChange'),
      termLine(reading, planned.term, 'any vote'),
      ...(planned.edit === null ? [] : pageLines(directory, planned.edit)),
    ];
  },
};

export function draftAddresses(source: SourceDirectory, decision: Decision): TargetDraft {
  const layout = neededLayout(source);
  refuseImpossible(layout, decision);
  refuseObstacles(source.dataDir, layout);
  const { report } = source.reading;
  if (!report.startable.ok)
    throw new RefusedError(
      'not-startable',
      `no server can start from this data: ${report.startable.reason}`,
      'Recover from the other members: then set the data of this one aside and let it join them again',
    );
  const moves = movesOf(layout, report, decision);
  const part = keptPart(source.reading, report.lastEntry.index);
  refuseLeftBehind(part, 'keep');
  const parameters = parametersOf(source, layout, { moves, part, now: decision.now });
  const { servers } = parameters;
  return {
    kind: 'raft-addresses',
    changes: changesOf(source, parameters),
    swap: { kind: 'files' },
    keepTo: report.lastEntry.index,
    parameters,
    outcome: {
      clusterId: null,
      memberId: ownId(servers, moves, decision, report.memberId),
      generation: null,
      voters: servers.filter(({ suffrage }) => suffrage === 0).map(({ id }) => id),
      lastEntry: report.lastEntry,
      commitIndex: null,
      termAbove: report.hardState.currentTerm,
      revision: null,
      stateHash: null,
    },
    newClusterId: null,
    fences: [],
    joins: [],
    notes: [
      `Do the same on the disk of each of the ${servers.length} members before any of them ` +
        'starts. The order does not matter; one that is left out cannot find the others.',
      'No entry is added or cut: which of them are committed, the members agree on themselves when a majority is up.',
    ],
    startHints: movedHints(productOf(layout), servers),
  };
}

function parametersOf(
  source: SourceDirectory,
  layout: RaftLayout,
  { moves, part, now }: { moves: Moves; part: KeptPart; now: Date },
): Parameters {
  const { report } = source.reading;
  const servers = (report.confState?.members ?? []).map(({ id, addresses, role }): RaftServer =>
    moved({ id, address: addresses[0] ?? '', suffrage: role === 'voter' ? 0 : 1 }, moves),
  );
  return {
    moves,
    servers,
    keptLog: hashLog(source.reading, 1, part.lastStored, 'confChange'),
    last: part.lastStored,
    coveredTo: part.base,
    term: report.hardState.currentTerm,
    edit: logEditFor(source, layout, part, now),
    metas: metasToMove(layout, moves),
    vault: vaultMoves(layout, moves) ? layout.vault : null,
  };
}

/** @throws {RefusedError} `addresses-in-sealed-segment` */
function logEditFor({ reading }: SourceDirectory, layout: RaftLayout, part: KeptPart, now: Date): LogEdit | null {
  const named = [...reading.records()].filter((record) => record.type === 'entry' && record.kind === 'confChange');
  // raft-wal keeps what it has sealed; raft reads no configuration at or below the snapshot.
  const needed =
    layout.store === 'raft-wal' ? named.filter((record) => 'index' in record && record.index > part.base) : named;
  const [first] = needed;
  if (first === undefined || !('index' in first)) return null;
  const edit = planLogEdit(layout, { how: 'cut', keepTo: part.lastStored, lastStored: part.lastStored, now });
  if (edit.store === 'raft-wal' && (edit.change.list !== null || edit.change.segment.baseIndex > first.index))
    throw new RefusedError(
      'addresses-in-sealed-segment',
      `the configuration at ${first.index} is in a sealed segment of the log`,
      'Recover one server alone, with recover plan and --self-address, and let the others join it',
    );
  return edit;
}

function ownId(
  servers: readonly RaftServer[],
  moves: Moves,
  { serverId }: Decision,
  memberId: string | null,
): string | null {
  const id = serverId ?? memberId;
  if (id === null) return null;
  const found = servers.find((server) => server.id.toLowerCase() === id.toLowerCase() || server.id === moves[id]);
  return found?.id ?? null;
}

function changesOf({ dataDir }: SourceDirectory, { moves, edit, metas, vault }: Parameters): FileChange[] {
  const lines = Object.entries(moves).map(([id, address]) => `~ ${id} is at ${address}`);
  return [
    ...(vault === null ? [] : [change(dataDir, vault, lines)]),
    ...metas.map((name) => change(dataDir, name, lines)),
    ...(edit === null ? [] : fileChanges(dataDir, edit, { log: lines, stable: null })),
  ];
}

function buildAddresses({ dataDir, into, parameters }: BuildRequest): void {
  const { moves, last, coveredTo, edit, metas, vault } = schema.parse(parameters);
  if (vault !== null) buildVault(dataDir, into, vault, moves);
  for (const name of metas) buildMeta(dataDir, into, name, moves);
  if (edit !== null)
    buildLogEdit(dataDir, into, edit, { keepTo: last, coveredTo, currentTerm: null, entry: null, moves });
}

function serversLine({ report }: MemberReading, planned: readonly RaftServer[]): CheckLine {
  const spell = (id: string, address: string | undefined): string => `${id} ${address ?? ''}`;
  const found = (report.confState?.members ?? []).map(({ id, addresses }) => spell(id, addresses[0])).sort();
  const wanted = planned.map(({ id, address }) => spell(id, address)).sort();
  const ok = found.join(', ') === wanted.join(', ');
  return {
    name: 'configuration',
    ok,
    detail: ok ? found.join(', ') : `found ${found.join(', ')}, planned ${wanted.join(', ')}`,
  };
}
