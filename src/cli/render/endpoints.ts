import type { InspectorError } from '../../engine/errors.ts';
import { SILENT, isRefused } from '../../engine/live/endpoint-state.ts';
import type { Command } from '../../engine/model/command.ts';
import { showSize } from '../../engine/model/measure-words.ts';
import { type EndpointRow, hasTold } from '../../engine/cluster/endpoints.ts';
import { withPartialResult } from '../frame/failure.ts';
import { hang, table } from './screen.ts';
import { createStyle, type Lines, type Style } from './style.ts';

const STATES: Readonly<Record<EndpointRow['state'], string>> = {
  serving: 'serving',
  'no-leader': 'no leader',
  sealed: 'sealed',
  empty: 'empty',
  removed: 'removed',
  denied: 'denied',
  untrusted: 'untrusted',
  closed: 'not running',
  silent: 'unreachable',
  unknown: 'unknown',
};

/** A row for each endpoint, and below them the problems that a word does not explain. */
export function* endpointLines(rows: readonly EndpointRow[], style: Style): Lines {
  const has = (fact: keyof EndpointRow): boolean => rows.some((row) => row[fact] !== null);
  const state = ({ state, isLeader }: EndpointRow): string =>
    state === 'serving' ? style.good(isLeader ? 'leader' : STATES[state]) : style.bad(STATES[state]);
  yield* table(style, rows, [
    { header: 'HOST', cell: (row) => row.host, when: has('host') },
    { header: 'ENDPOINT', cell: (row) => row.endpoint, ...(has('host') && { drop: 2 }) },
    { header: 'STATE', cell: state },
    {
      header: 'NAME',
      cell: (row) => row.name,
      drop: 1,
      when: rows.some(({ name, host }) => name !== null && name !== host),
    },
    { header: 'VERSION', cell: (row) => row.version, drop: 6, when: has('version') },
    {
      header: 'CLUSTER',
      cell: (row) => row.clusterId?.replace(/^([\da-f]{8})[\da-f-]{8,}$/, '$1'),
      drop: 5,
      when: has('clusterId'),
    },
    { header: 'INDEX', cell: (row) => row.index, when: has('index') },
    { header: 'REVISION', cell: (row) => row.revision, drop: 3, when: has('revision') },
    {
      header: 'DATA',
      cell: ({ dataBytes }) => (dataBytes === null ? null : showSize(dataBytes)),
      align: 'right',
      drop: 4,
      when: has('dataBytes'),
    },
  ]);
  for (const { endpoint, host, state, isMute, problem } of rows) {
    const isUnclear =
      endpoint === null || isRefused(state) || (state === 'silent' && problem !== SILENT.problem) || isMute === true;
    if (isUnclear && problem !== null)
      yield* hang(style, endpoint === null ? '  ' : `  ${host ?? endpoint}  `, problem);
  }
}

/** Shows the rows below the message of an error, and gives them to scripts as its data. */
export function withEndpoints(
  error: InspectorError,
  rows: readonly EndpointRow[],
  next: readonly Command[],
): InspectorError {
  // One row says no more than the message, unless the server has told something about itself.
  if (rows.length < 2 && !rows.some(hasTold)) return error;
  const shown = [...endpointLines(rows, createStyle({ width: 96 }))].map((line) => line.slice(2));
  const lines = [...(error.lines ?? [error.message]), ...shown];
  return withPartialResult(Object.assign(error, { lines }), { data: { endpoints: rows }, next });
}
