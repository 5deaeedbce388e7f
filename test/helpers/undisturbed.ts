import assert from 'node:assert/strict';
import type { LabStatus } from '../../src/engine/workflows/lab/orders.ts';
import type { TestLab } from './lab.ts';
import { pause } from './pause.ts';

/** Terms and leader: what nothing from outside may touch. */
const standing = (status: LabStatus): string =>
  `${status.leader} ${status.members.map(({ id, state, term }) => `${id}:${state}:${term}`).join(' ')}`;

/** Does something to a cluster from outside and checks that terms, leader and members are as before. */
export async function undisturbed(lab: TestLab, run: () => Promise<void>): Promise<void> {
  const before = standing(await lab.settled());
  await run();
  await pause(400); // a vote of a far term that got through would be in the status by now
  assert.equal(standing(await lab.settled()), before);
}
