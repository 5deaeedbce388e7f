import assert from 'node:assert/strict';
import { unknown } from '../../../../src/engine/cluster/fact.ts';
import { RefusedError } from '../../../../src/engine/errors.ts';
import { memberOf } from '../../../../src/engine/live/member-list.ts';
import { command, formatCommand } from '../../../../src/engine/model/command.ts';
import { productNamed } from '../../../../src/engine/products/index.ts';
import { MACHINE_ABILITIES } from '../../../../src/engine/sites/abilities.ts';
import { findUpgradeObstacle } from '../../../../src/engine/workflows/doctor/cluster/checks.ts';
import { reviseRecovery } from '../../../../src/engine/workflows/doctor/diagnose/revise-recovery.ts';
import { judgeTarget } from '../../../../src/engine/workflows/recover/run/target-members.ts';
import { down, listOf, member } from '../../../helpers/fake-live-cluster.ts';
import { decideFor, situationFor } from '../../cluster/described-hosts.ts';

/** A cluster that serves on its first hosts, and has lost the others. */
function serving(up: string, lost: string): string {
  const seen = `voters=${up},${lost} down=${lost}`;
  return [
    ...up.split(',').map((name, at) => `host ${name} state=serving ${at === 0 ? 'leader ' : ''}${seen}`),
    ...lost.split(',').map((name) => `missing ${name}`),
  ].join('\n');
}

function revise(text: string, situation = situationFor(text), isReasonUnknown = false) {
  const named = [...text.matchAll(/^(host|missing) (\w)/gm)].map(([, kind, name]) => ({ name, isUp: kind === 'host' }));
  const downs = /down=(\S+)/.exec(text)?.[1].split(',') ?? [];
  const list = listOf(named.map(({ name }) => (downs.includes(name) ? down(name) : member(name))));
  const connection = { host: named.map(({ name }) => name).join(',') };
  const recover = command('recover run', [], connection);
  const { diagnosis, next } = reviseRecovery(
    { diagnosis: { cause: 'any', repair: 'Repair it', isReasonUnknown }, next: [recover] },
    {
      list: text.includes('leader') ? list : null,
      hostFindings: named.map(({ name, isUp }) => ({
        host: name,
        member: memberOf(list, name),
        server: isUp ? {} : null,
      })),
      situation,
      recover,
      connection,
      named: named.map(({ name }) => ({ name, target: name, abilities: MACHINE_ABILITIES })),
      promotesByItself: false,
    },
  );
  return { repair: diagnosis.repair, next: next.map((each) => formatCommand(each).replace('raft-inspector ', '')) };
}

describe('the recover run that doctor prints', () => {
  const TWO = 'host a state=serving leader down=c\nhost b state=serving down=c\n';

  it('stays if it has a server to start', () => {
    assert.deepEqual(revise(`${TWO}host c log=2:1-50 commit=50`).next, ['recover run --host a,b,c']);
  });

  it('gives way to one removal for each voter that only lowers the margin', () => {
    const { repair, next } = revise(serving('a,b,c', 'd,e'));
    assert.deepEqual(next, ['member remove d --host a,b,c', 'member remove e --host a,b,c']);
    assert.match(repair, /one at a time/);
  });

  it('is left out if a lost voter needs a new host', () => {
    const { repair, next } = revise(serving('a,b', 'c'));
    assert.deepEqual(next, []);
    assert.match(repair, /recover run --host a --host b --host <new host>.*member remove c --host a,b$/);
  });

  it('is left out if it would only wait for a server that runs', () => {
    const text = `${TWO}host c state=serving down=c`;
    assert.deepEqual(revise(text), { repair: 'Repair it', next: [] });
    assert.match(revise(text, undefined, true).repair, /--replace c$/);
  });

  it('names a snapshot if no host has data', () => {
    assert.deepEqual(revise('host a\nhost b\nhost c').next, ['recover run --host a,b,c --snapshot <file>']);
  });

  it('is replaced by the advice of its refusal', () => {
    const refusal = new RefusedError('unknown-server', 'its id is new', 'Give it the old id');
    assert.deepEqual(revise('host a', { ...unknown(''), refusal }), {
      repair: 'Repair it. recover run would refuse, because its id is new. Give it the old id. Then run doctor again',
      next: [],
    });
  });
});

describe('the upgrade that doctor prints', () => {
  const obstacle = (...versions: string[]) =>
    findUpgradeObstacle(listOf(versions.map((version, n) => member(`n${n}`, { version }))), productNamed('etcd'));

  it('skips no release', () => {
    assert.equal(obstacle('3.3.25', '3.5.16')?.hint, 'Upgrade to 3.4 first');
    assert.equal(obstacle('3.4.23', '3.5.16'), undefined);
  });
});

describe('--target-members', () => {
  const judge = (up: string, lost: string, target?: number) =>
    judgeTarget(decideFor(serving(up, lost)).decision, lost.split(',').length, target);

  it('leads to as many removals as it takes', () => {
    const removed = [undefined, 3, 4, 5].map((target) => judge('a,b,c', 'd,e', target).extraMembers.join());
    assert.deepEqual(removed, ['d,e', 'd,e', 'd', '']);
    assert.deepEqual(judge('a,b', 'c', 2).extraMembers, ['c']);
    assert.match(judge('a,b', 'c').notes.join(), /--target-members 2/);
  });

  it('is refused if the run would end with more voters, and says which hosts are lacking', () => {
    assert.throws(() => judge('a,b,c', 'd,e', 1), /fewer than the 3 voters that serve/);
    const { decision } = decideFor('host a log=2:1-50 commit=50\nhost b\nhost c');
    assert.throws(() => judgeTarget(decision, 0, 1), /fewer voters than the 3 hosts/);
    assert.match(judgeTarget(decision, 0, 5).notes.join(), /needs 2 more hosts/);
  });
});
