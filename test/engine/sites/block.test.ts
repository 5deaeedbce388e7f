import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { type BlockedVoter, differsFrom, mergeVoters, needsRules } from '../../../src/engine/model/block.ts';
import { command, formatCommand } from '../../../src/engine/model/command.ts';
import { productNamed } from '../../../src/engine/products/index.ts';
import { parseBlockRecord } from '../../../src/engine/sites/block/host-block.ts';
import { renderBlock } from '../../../src/engine/sites/block/rules.ts';
import { checkOldVoters, withOldVoters } from '../../../src/engine/workflows/doctor/diagnose/old-voters.ts';
import { ROOT } from '../../helpers/cli.ts';

const RECORD = fs.readFileSync(path.join(ROOT, 'fixtures/cases/block-record.json'), 'utf8');
const [lost, waiting] = parseBlockRecord(RECORD) as [BlockedVoter, BlockedVoter];

describe('the block of old voters', () => {
  it('reads a record of format 1, and none whose values could change the rules', () => {
    assert.deepEqual([lost.ip, waiting.ip], ['192.0.2.11', '2001:db8::12']);
    for (const text of [RECORD.replace('192.0.2.11', '0.0.0.0/0'), RECORD.replace('8300', '0'), RECORD.slice(0, 40)])
      assert.equal(parseBlockRecord(text), null);
  });

  it('names an address and a port in every rule', () => {
    for (const program of ['nft', 'iptables', 'ip'] as const) {
      const lines = renderBlock(program, 'block_a', [lost, waiting], [8301]).split('\n');
      const rules = lines.filter((line) => /^(?: {4}ip|-A|route)/.test(line));
      assert.ok(rules.length >= 8, program);
      for (const rule of rules) assert.match(rule, /(?:192\.0\.2\.11|2001:db8::12) .*port 830[01]\b/);
    }
  });

  it('takes the ports from the settings', async () => {
    const portsOf = async (product: string, settings: Record<string, string>) =>
      (await productNamed(product).loadJoinRules()).ways?.listPeerPorts(new Map(Object.entries(settings)));
    assert.deepEqual(await portsOf('consul', { 'ports.serf_lan': '9301' }), [8300, 9301, 8302]);
    assert.deepEqual([...new Set(await portsOf('nomad', { 'ports.rpc': '5647' }))], [5647, 4648]);
    assert.deepEqual(await portsOf('vault', { 'cluster-addr': 'https://vault-1:9201' }), [9201]);
    assert.deepEqual(await portsOf('vault', {}), [8201]);
  });

  it('never drops the rules for a voter because another host has none', () => {
    assert.deepEqual(mergeVoters([lost, { ...lost, isBlocked: false }]), [lost]);
  });

  it('is written again if it has fallen, and is not lifted because its record is damaged', () => {
    const block = { voters: [lost], state: 'stands', directory: '/block' } as const;
    assert.equal(differsFrom(block, [lost]), false);
    assert.equal(differsFrom(block, [lost, waiting]), true);
    assert.equal(differsFrom({ ...block, state: 'fallen' }, [lost]), true);
    assert.equal(differsFrom({ ...block, voters: [], state: 'damaged' }, []), false);
  });

  it('is required only against a voter that the run cannot stop', () => {
    assert.deepEqual([[lost], [waiting], [{ ...lost, isBlocked: false }]].map(needsRules), [true, false, false]);
  });

  it('makes doctor name a voter that runs again, and add its machine to the recovery', () => {
    const facts = { voters: [lost], running: [], uneven: [], open: [], damaged: [] };
    assert.equal(checkOldVoters(facts)[0]?.ok, true);
    assert.equal(checkOldVoters({ ...facts, open: ['consul-3'] })[0]?.ok, null);
    const recover = command('recover run', [], { host: 'consul-3' });
    const { diagnosis, next } = withOldVoters({ diagnosis: null, next: [] }, { ...facts, running: [lost] }, recover);
    assert.deepEqual([diagnosis?.cause, diagnosis?.servers], ['old-voter-back', ['consul-1']]);
    assert.equal(formatCommand(next[0]!), 'raft-inspector recover run --host consul-3,192.0.2.11');
  });

  it('makes doctor name a voter that runs again before a member that is cut off for no known reason', () => {
    const facts = { voters: [lost], running: [lost], uneven: [], open: [], damaged: [] };
    const cutOff = { cause: 'cut-off', summary: '', servers: [], evidence: ['silent'], repair: '', unconfirmed: [] };
    const judge = (found: object, others = {}) =>
      withOldVoters({ diagnosis: { ...cutOff, ...found }, next: [] }, { ...facts, ...others }, command('recover run'))
        .diagnosis!;
    const { cause, evidence } = judge({ isReasonUnknown: true });
    assert.deepEqual([cause, evidence.length, evidence[1]], ['old-voter-back', 2, 'silent']);
    assert.equal(judge({}).cause, 'cut-off');
    assert.equal(judge({ isReasonUnknown: true, cause: 'start-failed' }).cause, 'start-failed');
    assert.equal(judge({ isReasonUnknown: true }, { running: [], uneven: ['consul-3'] }).cause, 'cut-off');
  });
});
