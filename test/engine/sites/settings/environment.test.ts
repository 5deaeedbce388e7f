import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { editVariable } from '../../../../src/engine/sites/settings/edit-environment.ts';
import {
  guessRules,
  parseEnvironmentFile,
  readEnvironment,
} from '../../../../src/engine/sites/settings/environment.ts';
import { LOCAL_FILES } from '../../../../src/engine/sites/settings/files.ts';
import { parseAssignments } from '../../../../src/engine/sites/settings/launch.ts';
import { ENVIRONMENT_FILES, NEW_VALUE, recordedEnvironments } from './environment-cases.ts';

describe('an environment file of a unit', () => {
  const recorded = recordedEnvironments();
  const read = (text: string): Record<string, string> => Object.fromEntries(parseEnvironmentFile(text, 'systemd'));

  for (const [name, text] of Object.entries(ENVIRONMENT_FILES))
    it(`is read as systemd did, and changes only in the edited variable: ${name}`, () => {
      const { V_A: _removed, ...others } = recorded[name] ?? {};
      assert.deepEqual(read(text), recorded[name]);
      assert.deepEqual(read(editVariable(text, 'systemd', 'V_NEW', NEW_VALUE)), { ...read(text), V_NEW: NEW_VALUE });
      assert.deepEqual(read(editVariable(text, 'systemd', 'V_A', NEW_VALUE)), { ...others, V_A: NEW_VALUE });
      assert.deepEqual(read(editVariable(text, 'systemd', 'V_A', null)), others);
    });

  it('has no continued comments from systemd 254 on', () => {
    assert.deepEqual([...parseEnvironmentFile('# old \\\nV_A=1\n', 'systemd-254')], [['V_A', '1']]);
  });
});

describe('an environment file that a shell reads', () => {
  const FILES = [
    'V_A=1 # one\nV_B=a#b\n# old \\\nV_C=3',
    "export V_A=\"a,\\\nb\" # it's old\nexport V_B=${V_A}/'$c'\nV_UNEXPORTED=1\n",
    'export V_A=1 V_B=2; V_C=a"b c"d\n',
    'V_A=1; V_B="\\$V_A \\x"\nV_C=${V_UNSET:-fallback}\n',
    'V_A = 1\nV_B=2\nV_C=3 true\n',
    'V_B=2\ntrue <<END\nV_A=1\nEND\nV_C=a\\\n',
  ];
  const inShell = (text: string): Record<string, string> => {
    // None of these values has a line break.
    const output = execFileSync('sh', ['-ac', 'eval "$1"; env', 'sh', text], { encoding: 'utf8', stdio: 'pipe' });
    return Object.fromEntries(parseAssignments(output.split('\n')).filter(([name]) => name.startsWith('V_')));
  };
  const read = (text: string): Record<string, string> =>
    Object.fromEntries(readEnvironment({ file: '', rules: 'shell' }, { ...LOCAL_FILES, readWithMark: () => text }));

  for (const text of FILES)
    it(`is read and edited as sh reads it: ${JSON.stringify(text)}`, () => {
      assert.deepEqual(read(text), inShell(text));
      for (const name of ['V_B', 'V_NEW'])
        assert.deepEqual(inShell(editVariable(text, 'shell', name, NEW_VALUE)), { ...read(text), [name]: NEW_VALUE });
      assert.deepEqual({ V_B: '', ...inShell(editVariable(text, 'shell', 'V_B', null)) }, { ...read(text), V_B: '' });
    });

  it('exports a new variable if the other settings of its program are exported', () => {
    const add = (text: string): string => editVariable(text, 'shell', 'ETCD_B', '2').slice(text.length);
    assert.equal(add('export ETCD_A=1\nOTHER=1\n'), 'export ETCD_B=2\n');
    assert.equal(add('ETCD_A=1\nexport ETCDCTL_API=3\n'), 'ETCD_B=2\n');
  });

  it('is not assumed if a shell could not read the file', () => {
    const guess = (text: string): string => guessRules(text, { mayBeCopies: false });
    for (const text of ['A = 1\n', 'A=--b c\n', "A=Bob's\nB=1\n", "A=Bob's\nB=1\n# don't\n"])
      assert.equal(guess(text), 'lenient', text);
    assert.equal(guess('A=1 # one\nexport B="$A\n2"\n'), 'shell');
  });
});
