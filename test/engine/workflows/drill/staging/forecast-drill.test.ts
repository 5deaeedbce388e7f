import assert from 'node:assert/strict';
import { forecastCopies } from '../../../../../src/engine/workflows/drill/staging/forecast-drill.ts';

describe('drill: the room for the copies on this machine', () => {
  const judge = (freeBytes: number): number[] => {
    const { obstacles, warnings } = forecastCopies([100, 200], 'history', freeBytes);
    return [obstacles.length, warnings.length];
  };

  it('refuses if the data of all survivors does not fit', () => assert.deepEqual(judge(299), [1, 0]));

  it('warns if the rehearsal and the result may not fit as well', () => {
    assert.deepEqual([300, 699, 700].map(judge), [
      [0, 1],
      [0, 1],
      [0, 0],
    ]);
  });
});
