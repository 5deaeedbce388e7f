import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from '../../helpers/cli.ts';
import { courseFor, decideFor } from './described-hosts.ts';

const DIRECTORY = path.join(ROOT, 'test/testdata/courses');
const SEPARATOR = '\n----';

/** A case is a title after `## `, the lines that describe the hosts, `----`, and the course. */
function readCases(file: string) {
  return fs
    .readFileSync(file, 'utf8')
    .split(/^## /m)
    .slice(1)
    .map((text) => {
      const [given = '', expected = ''] = text.split(SEPARATOR);
      const [title = '', ...lines] = given.trim().split('\n');
      return { title, hosts: lines.join('\n'), expected: expected.trim() };
    });
}

describe('recover run: the choice of a course', () => {
  const files = fs.readdirSync(DIRECTORY).filter((name) => name.endsWith('.txt'));
  const count = files.flatMap((name) => readCases(path.join(DIRECTORY, name))).length;
  it('has its cases', () => assert.ok(count >= 60, `${count} cases`));

  for (const name of files)
    describe(path.basename(name, '.txt'), () => {
      const file = path.join(DIRECTORY, name);
      if (process.env['UPDATE_GOLDEN'] === '1') {
        const written = readCases(file).map(
          ({ title, hosts }) => `## ${title}\n${hosts}${SEPARATOR}\n${courseFor(hosts).join('\n')}\n`,
        );
        fs.writeFileSync(file, written.join('\n'));
      }
      for (const { title, hosts, expected } of readCases(file))
        it(title, () => assert.equal(courseFor(hosts).join('\n'), expected));
    });

  it('names the rule of a follower that no start can help', () => {
    const hosts =
      'host a state=serving leader down=c\nhost b state=serving down=c\nhost c state=serving down=c stalled';
    assert.match(decideFor(hosts).decision.conflict?.message ?? '', /^start-cannot-help: /);
  });

  it('checks the settings of a joiner against the cluster that it will find', () => {
    const areRebuilt = (hosts: string) =>
      decideFor(hosts).asked.flatMap(({ kind, about }) => (kind === 'server' ? about.isRebuilt === true : []));
    assert.deepEqual(areRebuilt('host a\nhost b\nhost c log=2:1-40'), [true, true, true]);
    assert.deepEqual(areRebuilt('host a state=serving leader down=c\nhost b state=serving down=c\nhost c'), [false]);
  });

  it('is decided without input or output', () => {
    const folder = path.join(ROOT, 'src/engine/cluster/situation');
    for (const name of fs.readdirSync(folder))
      assert.doesNotMatch(fs.readFileSync(path.join(folder, name), 'utf8'), /from 'node:|\bawait\b|\bDate\b/, name);
  });
});
