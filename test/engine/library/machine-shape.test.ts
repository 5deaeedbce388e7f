import assert from 'node:assert/strict';
import fs from 'node:fs';
import { initMember } from '../../../src/engine/library/index.ts';
import { EmbeddedMembers } from '../../helpers/embedded-members.ts';
import { StreamTally, Tally } from './tallies.ts';

describe('library: initMember', () => {
  it('says what is wrong with a machine, and creates nothing', async () => {
    const members = await EmbeddedMembers.create();
    try {
      const config = await members.founder();
      const refuses = (machine: unknown, message: RegExp) =>
        assert.rejects(initMember({ config, machine: machine as Tally }), { code: 'USAGE', message });
      for (const name of [undefined, '', 7, 'x'.repeat(5000)])
        await refuses(Object.assign(new Tally(), { name }), /needs a name/);
      for (const machine of [Tally, null]) await refuses(machine, /not an object/);
      await refuses(Object.assign(new Tally(), { restore: null }), /lacks restore$/);
      await refuses(
        Object.assign(new StreamTally(), { snapshot: null, restore: null, restoreStream: null }),
        /lacks restoreStream$/,
      );
      assert.equal(fs.existsSync(config.dataDir), false);
    } finally {
      await members.end();
    }
  });
});
