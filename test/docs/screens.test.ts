// The guide's other screens come from real clusters, so only their outline can be compared.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { BIN, ensureBuilt } from '../helpers/cli.ts';
import { checkScreen, findCommand, GUIDE } from '../helpers/manual.ts';

describe('the screens of the guide that need no cluster', () => {
  before(ensureBuilt);

  it('shows the diagnosis of a log word for word', () => {
    const shown = findCommand(GUIDE.diagnose, /doctor --log -/);
    const script = `exec 2>&1; ${shown.line.replace('raft-inspector', '"$0" "$1"')}`;
    const { stdout } = spawnSync('sh', ['-c', script, process.execPath, BIN], { encoding: 'utf8', env: {} });
    if (process.env['UPDATE_GOLDEN'] === '1') checkScreen(GUIDE.diagnose, shown, stdout);
    else assert.equal(stdout, shown.screen, 'UPDATE_GOLDEN=1 makes this test write the screen into the page');
  });
});
