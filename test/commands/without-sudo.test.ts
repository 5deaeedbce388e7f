// An operator has left out sudo. Root sets up the files, and the tool runs as another user.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { ensureBuilt, type Ran, ROOT, runProcess } from '../helpers/cli.ts';
import { copyTree } from '../helpers/copy-tree.ts';
import { IS_ROOT, NOBODY, runAsUser } from '../helpers/ordinary-user.ts';
import { programMissing, skipSaying, skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { withoutNetwork } from '../helpers/without-network.ts';

const APPLY = '--execute --confirm b4a6c0de';
const RESTORE =
  'snapshot restore open/night.snap --id 7c1a3f52-0b4e-4d6a-9c1e-2f8b5d7e6a90 --address 127.0.0.1:1 --execute';

/** The user may not enter `closed`, may only read `open`, and owns `mine`. Each line has its exit code and blocker. */
const CASES: [line: string, exit: number, blocker: string][] = [
  ...['member', 'log', 'timeline', 'fsck', 'evidence'].map((verb) => denied(`inspect ${verb} closed/data`)),
  ...['show', 'status', 'report', 'apply', 'undo'].flatMap((verb) => [
    denied(`recover ${verb} --case closed/case`),
    denied(`recover ${verb} closed/case/plan.json`),
  ]),
  ...['status', 'report', 'rehearse', 'apply', 'undo'].map((verb) => denied(`recover ${verb} --case mine/closed`)),
  denied('recover status --case mine/open --data closed/data'),
  denied('recover collect open/data -o closed/evidence.json'),
  denied('snapshot list closed/data'),
  denied('snapshot list --repo closed/repo'),
  denied('snapshot follow closed/data --repo mine/repo'),
  denied('lab status --dir closed/lab'),
  denied('member list --profile a'),
  denied('node start --config mine/closed.json --json'),
  ['node start --config mine/open.json --json', 3, 'open/node'],
  [`recover apply --case mine/open ${APPLY}`, 4, 'open/data'],
  ['recover plan open/data -o open/plan.json', 2, 'open'],
  [`${RESTORE} --into open/new`, 3, 'open'],
  ['version --log-file open/log', 2, 'open'],
];

function denied(line: string): (typeof CASES)[number] {
  return [line, 3, 'closed'];
}

describe('a command that needs sudo', function () {
  this.timeout(300_000);
  let cwd: string;
  const at = (name: string): string => path.join(cwd, name);
  const asUser = (line: string): Ran => runAsUser(line.split(' '), { cwd, env: { XDG_CONFIG_HOME: at('closed') } });
  function asRoot(line: string): Ran {
    const ran = runProcess(line.split(' '), { cwd });
    assert.equal(ran.code, 0, ran.stderr);
    return ran;
  }

  before(async function () {
    if (!IS_ROOT) skipSaying(this, 'only root can make the files of another user');
    ensureBuilt();
    if (runAsUser(['version']).code !== 0) skipSaying(this, 'no other user can run the tool here');
    cwd = fs.realpathSync(temporaryDirectory('raft-inspector-sudo-'));
    const listen = `127.0.0.1:${(await freePorts(1))[0]}`;
    for (const place of ['mine', 'closed', 'open']) fs.mkdirSync(at(place));
    for (const place of ['closed', 'open']) {
      copyTree(path.join(ROOT, 'fixtures/native/v1-healthy/n1'), at(`${place}/data`));
      asRoot(`recover plan ${place}/data --case mine/${place}`);
      const member = { member: { id: 'n1' }, listen, initialMembers: [{ id: 'n1', address: listen }] };
      const config = {
        clusterId: 'c',
        ...member,
        dataDir: at(`${place}/node`),
        insecureLoopback: true,
        ballastBytes: 0,
      };
      fs.writeFileSync(at(`mine/${place}.json`), JSON.stringify(config));
      asRoot(`node init --config mine/${place}.json`);
    }
    copyTree(at('mine/closed'), at('closed/case'));
    fs.copyFileSync(path.join(ROOT, 'fixtures/cases/snapshots/autopilot-last.snap'), at('open/night.snap'));
    execFileSync('chmod', ['-R', 'a+rX', cwd]);
    execFileSync('chown', ['-R', String(NOBODY), at('mine')]);
    fs.chmodSync(at('closed'), 0o700);
  });
  after(() => cwd === undefined || fs.rmSync(cwd, { recursive: true, force: true }));

  for (const [line, exit, blocker] of CASES)
    it(`names the owner and the command: ${line}`, () => {
      const { code, stdout, stderr } = asUser(line);
      const said = stdout + stderr;
      assert.equal(code, exit, said);
      assert.match(said, new RegExp(`\\b${blocker}: permission\\s+denied, it belongs to root \\(mode 07`));
      assert.ok(stderr.includes(`Next: sudo raft-inspector ${line}`), said);
      assert.doesNotMatch(said, /bug|damage|NONE|does not exist/);
    });

  it('prints a command that works, and then does not take the journal of root for a missing one', function () {
    skipWithout(this, programMissing('sudo', '--version'));
    const { stderr } = asUser(`recover apply --case mine/closed ${APPLY}`);
    const advice = /^Next: (.*)$/m.exec(stderr)?.[1] ?? '';
    // Unless the tool is installed, sudo does not find it by its name.
    const program = /write this in its place: (.*)$/m.exec(stderr)?.[1] ?? 'raft-inspector';
    const typed = ['-c', advice.replace('raft-inspector', () => program)];
    const ran = spawnSync(...withoutNetwork('sh', typed, { always: true }), { cwd, encoding: 'utf8' });
    assert.equal(ran.status, 0, ran.stderr);
    assert.match(asRoot('recover status --case mine/closed --json').stdout, /"state": "applied"/);

    for (const verb of ['status', 'report']) {
      const { code, stderr: said } = asUser(`recover ${verb} --case mine/closed`);
      assert.equal(code, 3, said);
      assert.match(said, /permission denied, it belongs to root/);
    }
    assert.equal(asUser('recover show --case mine/closed').code, 0);
  });
});
