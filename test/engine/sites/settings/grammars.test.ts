import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../../../src/engine/errors.ts';
import { editYaml } from '../../../../src/engine/formats/yaml-edit.ts';
import { readSettings } from '../../../../src/engine/sites/settings/read-settings.ts';
import { serverFrom } from '../../../../src/engine/sites/settings/local-start.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

describe('the grammars of configuration files', () => {
  let work = '';
  beforeEach(() => {
    work = temporaryDirectory('raft-inspector-grammars-');
  });
  afterEach(() => fs.rmSync(work, { recursive: true, force: true }));

  const wrote = (name: string, text: string): string => {
    const file = path.join(work, name);
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(file, text);
    return file;
  };
  const refuses = (file: string, message: RegExp): Promise<void> =>
    assert.rejects(serverFrom(file), (error) => {
      assert.ok(error instanceof UsageError, String(error));
      assert.match(error.message, message);
      return true;
    });

  const LOOSE = '# etcd\nname: \'a\'\nwal-dir:\ncipher-suites: [\nONE,\n  TWO\n]\ntoken: "x\ny"\ndata-dir: /d\n';

  for (const name of ['etcd.yml', 'etcd.conf'])
    it(`reads lines in brackets and quotes at any indentation from ${name}`, async () => {
      const { name: member, dataDir, walDir } = await serverFrom(wrote(name, LOOSE));
      assert.deepEqual([member, dataDir, walDir], ['a', '/d', null]);
    });

  it('edits such a file and leaves its other lines alone', () => {
    assert.equal(editYaml(LOOSE, ['data-dir'], 'e'), LOOSE.replace('/d', 'e'));
    assert.equal(editYaml(LOOSE, ['cipher-suites'], 'z'), LOOSE.replace(/\[[^]*\]/, 'z'));
  });

  it('reads merge keys, repeated keys, and the numbers and booleans of YAML 1.1', async () => {
    const text =
      'base: &b {data-dir: /d}\n<<: *b\nname: x\nname: y\nquota-backend-bytes: 8_000\nforce-new-cluster: yes\n';
    const { settings } = await readSettings(wrote('etcd.yml', text));
    assert.deepEqual(
      ['data-dir', 'name', 'quota-backend-bytes', 'force-new-cluster'].map((name) => settings.get(name)),
      ['/d', 'y', '8000', 'true'],
    );
  });

  it('takes the grammar from the program, whatever the file is called', async () => {
    const unit = (command: string): string => wrote('s.service', `[Service]\nExecStart=${command}\n`);
    const hcl = wrote('a.yaml', 'storage "raft" { path = "/v" }\n');
    assert.equal((await serverFrom(unit(`/bin/vault server -config "${hcl}"`))).dataDir, '/v');
    await refuses(unit(`/bin/etcd --config-file "${wrote('b.hcl', 'data-dir = "/d"\n')}"`), /not valid YAML/);
    await refuses(unit(`/bin/consul agent -data-dir /c -config-file "${wrote('c.hcl', 'server: true')}"`), /valid HCL/);
  });

  for (const [name, text, message] of [
    ['etcd.conf', 'name: a\n  data-dir: /d\n', /not valid YAML: line 2/],
    ['etcd.conf', 'name: a\ndata-dir:\u00a0/d\nx: 1\n', /line 2 has a no-break space/],
    ['etcd.conf', 'a: [1\nb: 2\ndata-dir: /d\n', /before line 2 may not be closed/],
    ['a.hcl', 'data_dir = "/d"\nserver {\n', /line 2: this \{ is not closed/],
    ['a.hcl', 'data_dir = "/d"\n}\n', /line 2: expected the name of a setting, not \}/],
    ['a.hcl', 'node_name = "a\ndata_dir = "/d"\n', /line 1: this quote is not closed/],
    ['a.hcl', 'data_dir = /d\n', /double quotes/],
    ['a.hcl', 'data_dir = d\n', /double quotes/],
    ['a.hcl', 'data_dir\u00a0= "/d"\n', /line 1: a no-break space/],
    ['a.hcl', 'data_dir = "C:\\data"\n', /unknown escape/],
    ['a.hcl', 'a = ["x" "y"]\n', /expected a comma or \]/],
    ['a.hcl', 'a = <<EOT\ndata_dir = "/d"\n', /line 1: no line EOT/],
    ['a.hcl', '/* data_dir = "/d"\n', /comment is not closed/],
    ['a.hcl', `a = ${'['.repeat(10_000)}`, /nesting is too deep/],
    ['a.json', '{"a": 1\n"data_dir": "/d"}', /not valid JSON: line 2: expected a comma/],
    ['a.json', 'data_dir: /d\n', /not valid HCL/],
  ] as const)
    it(`refuses ${JSON.stringify(text.slice(0, 40))} in ${name}`, () => refuses(wrote(name, text), message));

  it('reads the escapes and interpolations of HCL', async () => {
    const text = 'a = "${f("x")}"\ndata_dir = "/z\\u00fcrich/\\303\\xbc\\U0001F600é\\"" // c\nnode_name = "n"';
    const { dataDir, name } = await serverFrom(wrote('consul.conf', text));
    assert.deepEqual([dataDir, name], ['/zürich/ü😀é"', 'n']);
  });

  it('reads JSON in a file that is called HCL', async () => {
    const text = '{"storage": [{"raft": {"path": "\\/v", "node_id": "n", "x": null,}}]}';
    const { dataDir, name } = await serverFrom(wrote('vault.hcl', text));
    assert.deepEqual([dataDir, name], ['/v', 'n']);
  });

  it("prefers the data_dir of Nomad's server block to that of a later file", async () => {
    wrote('n/10-server.hcl', 'server { data_dir = "/fast" }');
    wrote('n/nomad.hcl', 'data_dir = "/common"');
    assert.equal((await serverFrom(path.join(work, 'n'))).dataDir, '/fast');
  });

  it("finds Vault's ha_storage in any file, and lets a later storage replace an earlier one", async () => {
    wrote('v/a.hcl', 'storage "s3" { path = "bucket" }');
    await refuses(path.join(work, 'v'), /storage "s3", which is not Raft/);
    wrote('v/b.hcl', 'ha_storage "raft" {\n path = "/ha"\n node_id = "one"\n}');
    const ha = await serverFrom(path.join(work, 'v'));
    assert.deepEqual([ha.dataDir, ha.name], ['/ha', 'one']);
    wrote('v/b.hcl', 'storage "raft" {\n path = "/old"\n node_id = "one"\n}');
    wrote('v/c.hcl', 'storage "raft" { path = "/new" }');
    const later = await serverFrom(path.join(work, 'v'));
    assert.deepEqual([later.dataDir, later.name], ['/new', null]);
  });

  it('ends a line of an environment file at a carriage return', async () => {
    const { dataDir, name } = await serverFrom(wrote('etcd', '# c\rETCD_NAME=a\rETCD_DATA_DIR=/d\r'));
    assert.deepEqual([dataDir, name], ['/d', 'a']);
  });
});
