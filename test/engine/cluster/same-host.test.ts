import assert from 'node:assert/strict';
import fc from 'fast-check';
import { findRenamedHosts } from '../../../src/engine/cluster/same-host.ts';
import { parseMachineMark } from '../../../src/engine/sites/machine-mark.ts';

const host = (name: string, link: string, system = 'image') => ({ name, machine: { system, links: [link] } });
const rename = (before, now) => Object.fromEntries(findRenamedHosts(before, now));

describe('the hosts of an earlier command', () => {
  it('are found under any names and in any order, also if all are clones of one image', () => {
    const names = fc.shuffledSubarray(['a', 'b', 'c', 'd', '10.0.0.1', '10.0.0.2'], { minLength: 3, maxLength: 3 });
    const property = fc.property(names, names, fc.shuffledSubarray([0, 1, 2]), (before, now, named) => {
      const present = named.map((at) => host(now[at], `link ${at}`));
      const renamed = findRenamedHosts(
        before.map((name, at) => host(name, `link ${at}`)),
        present,
      );
      for (const [at, name] of before.entries()) {
        const mapped = renamed.get(name) ?? name;
        if (named.includes(at)) assert.equal(mapped, now[at]);
        else assert.ok(!present.some((each) => each.name === mapped), `${name} is taken for another machine`);
      }
    });
    fc.assert(property, { seed: 1, numRuns: 500 });
  });

  it('are not taken for a clone, or for another system with the same link', () => {
    assert.deepEqual(rename([host('a', '1')], [host('clone', '2')]), {});
    assert.deepEqual(rename([host('a', '1')], [host('b', '1', 'other')]), {});
    assert.deepEqual(rename([host('a', '1')], [host('b', '1'), host('c', '1')]), {});
  });

  it('keep their names if they have got new links, or have no mark', () => {
    assert.deepEqual(rename([host('a', '1'), { name: 'b', machine: null }], [host('a', '2'), host('b', '3')]), {});
  });

  it('are marked by digests, without the address of the loopback', () => {
    const mark = parseMachineMark('4f1c9e \t 00:00:00:00:00:00 52:54:00:ab:cd:ef\n');
    assert.equal(mark?.links.length, 1);
    assert.doesNotMatch(JSON.stringify(mark), /4f1c9e|52:54/);
    assert.equal(parseMachineMark('\t 00:00:00:00:00:00\n'), null);
  });
});
