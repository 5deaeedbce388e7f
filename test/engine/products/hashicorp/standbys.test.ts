// The answers are stand-ins in the shape of those of OpenBao 2.6.2 and Vault 1.21. The campaign of the unpackaged servers
// asks the real ones.
import assert from 'node:assert/strict';
import { waitForReports } from '../../../../src/engine/live/confirm-voters.ts';
import type { EndpointFacts } from '../../../../src/engine/live/endpoint-state.ts';
import { APIS, HEALTH, normalizeKeys } from '../../../../src/engine/products/hashicorp/live/api.ts';
import { askVault } from '../../../../src/engine/products/hashicorp/live/ask-endpoint.ts';
import { isUnreported } from '../../../../src/engine/products/hashicorp/live/contacts.ts';
import { findActiveNode } from '../../../../src/engine/products/hashicorp/live/openbao.ts';
import { down, listOf, member } from '../../../helpers/fake-live-cluster.ts';

const OPENBAO = { initialized: true, sealed: false, standby: true, version: '2.6.2' };
const VAULT = { ...OPENBAO, version: '2.0.0', enterprise: false };

function serve(answers: Record<string, number | object>) {
  return async (path: string) => {
    const answer = answers[path] ?? 404;
    return { status: typeof answer === 'number' ? answer : 200, body: JSON.stringify(answer), headers: {} };
  };
}

describe('a standby', () => {
  const { configuration, leader } = APIS.vault;
  const servers = (hasLeader: boolean) => ({
    data: { config: { servers: [{ node_id: 'a', address: 'a:8201', voter: true, leader: hasLeader }] } },
  });

  for (const [title, health, withToken, withoutToken, state] of [
    ['of OpenBao serves if it names a leader', OPENBAO, servers(true), 500, 'serving'],
    ['of OpenBao does not serve because it lists the servers', OPENBAO, servers(false), 500, 'no-leader'],
    ['of OpenBao does not serve because it refuses a token', OPENBAO, 403, 500, 'no-leader'],
    ['of OpenBao serves if it passes on a request without a token', OPENBAO, 403, 403, 'serving'],
    ['of Vault serves if it passes on a refusal', VAULT, 403, 500, 'serving'],
  ] as const)
    it(title, async () => {
      const facts: EndpointFacts = {};
      const get = serve({ '/v1/sys/health': health, [configuration]: withToken });
      await askVault(get, (more) => Object.assign(facts, more), serve({ [configuration]: withoutToken }));
      assert.equal(facts.state, state);
    });

  it('is not said to know no leader if the time has only run out', async () => {
    const facts: EndpointFacts = {};
    const health = serve({ '/v1/sys/health': VAULT });
    const get = async (path: string) => (path === configuration ? null : health(path));
    await askVault(get, (more) => Object.assign(facts, more));
    assert.deepEqual([facts.state, facts.isLate], ['no-leader', true]);
    assert.match(facts.problem!, /in time/);
  });

  it('of OpenBao is not asked for a snapshot', async () => {
    const find = (health: object, address?: string) =>
      findActiveNode(serve({ '/v1/sys/health': health, [leader.path]: { leader_address: address } }));
    assert.equal(await find(OPENBAO, 'https://a:8200'), 'https://a:8200');
    assert.equal(await find({ ...OPENBAO, standby: false }), null);
    assert.equal(await find(VAULT), null);
    await assert.rejects(find(OPENBAO), /knows no active node/);
  });
});

describe('a member after a change of the active node', () => {
  const report = (id: string, healthy: boolean, term: number, contact: string) =>
    HEALTH.parse(normalizeKeys({ servers: [{ id, healthy, last_term: term, last_index: 0, last_contact: contact }] }))
      .servers![0]!;

  it('is unknown only until it has had the time to report', () => {
    const leader = report('a', true, 5, '0s');
    const others = [report('b', false, 0, '1.9s'), report('b', false, 0, '14s'), report('b', false, 5, '4s')];
    assert.deepEqual(
      others.map((health) => isUnreported(health, leader)),
      [true, false, false],
    );
  });

  it('is waited for, and stays unknown if the time runs out', async () => {
    let nowMs = 0;
    const clock = { nowMs: () => nowMs, pause: async (ms: number) => void (nowMs += ms) };
    const early = listOf([member('a'), member('b'), down('c', { isUnknown: true })], { leader: 'a' });
    const late = listOf([member('a'), member('b'), member('c')], { leader: 'a' });
    assert.equal(await waitForReports({ memberList: async () => (nowMs < 5000 ? early : late) }, early, clock), late);
    assert.equal(await waitForReports({ memberList: async () => early }, early, clock), early);
    assert.ok(nowMs < 20_000);
  });
});
