import assert from 'node:assert/strict';
import { parseDrill } from '../../../../src/engine/workflows/drill/drill-file.ts';
import { limitsOn } from '../../../../src/engine/workflows/drill/engines.ts';
import {
  catalogue,
  supportedEngines,
  refuseEngine,
  scenarioNamed,
} from '../../../../src/engine/workflows/drill/scenarios/index.ts';
import { drillTemplate, openDrill } from '../../../../src/engine/workflows/drill/source.ts';

describe('drill: engines', () => {
  it('have limits that fit them', () => {
    const loss = scenarioNamed('quorum-loss-3');
    assert.deepEqual(limitsOn('native', loss, 'fast'), loss.limits);
    assert.deepEqual(limitsOn('etcd', loss, 'fast'), { ...loss.limits, electionMs: 5000 });
    const { rpoDuplicated: _, ...measurable } = loss.limits;
    assert.deepEqual(limitsOn('vault', loss, 'calm'), { ...measurable, electionMs: 20_000 });
    assert.deepEqual(limitsOn('consul', loss, 'fast'), { ...loss.limits, electionMs: 5000 });
    assert.deepEqual(limitsOn('consul', loss, 'calm'), { ...loss.limits, electionMs: 20_000 });
    const without = scenarioNamed('follower-stop');
    assert.deepEqual(limitsOn('consul', without, 'calm'), without.limits, 'no leader is lost');
  });

  it('have drill files of their own, which run as they are', () => {
    for (const scenario of catalogue())
      for (const engine of supportedEngines(scenario)) {
        const file = parseDrill(drillTemplate(scenario.name, engine), `${scenario.name}.yaml`);
        assert.equal(file.engine, engine);
        assert.deepEqual(file.objectives, limitsOn(engine, scenario, scenario.timing), `${scenario.name} on ${engine}`);
      }
  });

  it('all run the drills that lose the majority or every disk, by name', () => {
    for (const name of ['quorum-loss-3', 'backup-only', 'continuous-backup'])
      for (const engine of ['native', 'etcd', 'consul', 'nomad', 'vault']) {
        const { file, text } = openDrill(name, undefined, false, engine);
        assert.deepEqual([file.engine, parseDrill(text, 'drill.yaml').engine], [engine, engine]);
      }
  });

  it('refuse what they cannot do, with the list of what they can', () => {
    assert.throws(
      () => refuseEngine(scenarioNamed('partition-3-2'), 'consul'),
      /partition-3-2 does not run on consul; these drills do: quorum-loss-3, quorum-loss-5, backup-only, continuous-backup, failover, .*majority-stop/,
    );
    refuseEngine(scenarioNamed('partition-3-2'), 'native');
  });
});
