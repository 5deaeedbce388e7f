import assert from 'node:assert/strict';
import type { EntryDecoder, LogEntry } from '../../../../src/engine/model/reading.ts';
import { collectEvidence } from '../../../../src/engine/cluster/pick/collect.ts';
import { disk } from '../../workflows/recover/build.ts';

describe('the summary of the entries in doubt', () => {
  it('counts the key prefixes beyond its limit as "other"', () => {
    const { report } = disk({ label: 'A', runs: [[1, 1, 600]], floor: 0 });
    const entries = Array.from({ length: 600 }, (_, at): LogEntry => {
      const place = { file: 'log', byteOffset: at, bytes: 1 };
      return { type: 'entry', index: at + 1, term: 1, kind: 'command', data: new Uint8Array(1), ...place };
    });
    const decode: EntryDecoder = ({ index }) => ({ op: 'put', key: `/${index}/key`, valueBytes: 1, detail: '' });
    const reading = { report, findings: [], configurations: [], records: () => entries.values() };

    const { doubt } = collectEvidence(reading, { tool: 'test', decode });

    assert.equal(doubt?.entries, 600);
    assert.deepEqual(doubt.prefixes[0], { prefix: 'other', entries: 600 - 512 });
  });
});
