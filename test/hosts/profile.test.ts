import assert from 'node:assert/strict';
import fs from 'node:fs';
import { useBed, waitFor } from './bed/bed.ts';
import { UNSEAL_KEY_FILE } from './bed/products/vault.ts';

const HOME = '.config/raft-inspector';
const CHECKS = { etcd: 'etcdctl get first | grep -q kept', vault: 'vault read secret/first' };
const EXPANSION = /raft-inspector .*--(?:repo|identity|recipient|unseal-command|check|rto|rpo|keep|token-file)\b/;

for (const product of ['etcd', 'vault'] as const)
  describe(`hosts: the jobs on ${product}, with only a profile`, function () {
    this.timeout(400_000);
    this.bail(true);
    const bed = useBed({ product, spares: 2 });
    const host = (n: number) => bed().name(n);
    const edit = (change: (text: string) => string) => {
      const file = bed().laptopPath(`${HOME}/config.yaml`);
      fs.writeFileSync(file, change(fs.readFileSync(file, 'utf8')));
    };

    /** The shell has the token of another cluster. */
    const env = { VAULT_TOKEN: 'of-another-cluster' };
    async function type(line: string, expected = 0) {
      const { code, stdout, stderr } = await bed().laptop(line, { env });
      const text = stderr + stdout;
      if (process.env['SHOW_SCREENS']) console.log(`$ ${line}\n${text}[exit ${code}]`);
      assert.equal(code, expected, `${line}\n${text}`);
      const next = /^Next:?\s+([\s\S]*)/m.exec(stderr)?.[1] ?? '';
      assert.doesNotMatch(next, EXPANSION);
      return { text, next: /raft-inspector .*/.exec(next)?.[0] ?? '' };
    }
    const tool = (words: string, expected = 0) => type(`raft-inspector ${words} --profile prod`, expected);
    const change = async (words: string, expected = 0) => type((await tool(words, expected)).next);
    const paste = (text: string) => edit((old) => old.replace(/host: \[.*/, /host: \[.*/.exec(text)![0]));

    before(async () => {
      await bed().put('first', 'kept');
      await bed().client([
        'sh',
        '-ec',
        `mkdir -p ${HOME}; cd ${HOME}; age-keygen -o key.txt; printf %s "$VAULT_TOKEN" >token
        echo 'vault operator unseal "$(cat ${UNSEAL_KEY_FILE})"' >unseal.sh; chmod +x unseal.sh
        cat >config.yaml <<END
profiles:
  slip: { hosts: [a], rto: soon }
  prod:
    host: [${host(1)}, ${host(2)}, ${host(3)}]
    ${product === 'vault' ? 'token-file: token\n    unseal-command: ./unseal.sh' : ''}
    repo: backups
    identity: key.txt
    recipient: $(age-keygen -y key.txt)
    check: ${CHECKS[product]}
    spares: [${host(5)}]
    rto: 10m
    rpo: 1h
    rehearse-every: 7d
    keep: 1
END`,
      ]);
    });

    it('refuses a recovery once while the repository cannot be read', async () => {
      const { text, next } = await tool('recover run', 4);
      assert.match(text, /repository-unreadable/);
      assert.match((await type(next)).text, /HEALTHY/);
    });

    it('backs up, proves and reads the backup', async () => {
      await tool('snapshot save -o plain.snap');
      assert.ok(!fs.existsSync(bed().laptopPath(`${HOME}/backups`)));
      const shipper = bed().spawnCli(['snapshot', 'follow', '--profile', 'prod'], { env });
      await waitFor('a proof', () => /"rehearsed"|"problem"|"error"/.test(shipper.stdout), 120_000, 300);
      assert.match(shipper.stdout, /"rehearsed"/);
      assert.match((await tool('doctor')).text, /\bPROTECTED/);
      shipper.kill('SIGTERM');
      await shipper.ended;
      await bed().put('second', 'kept');
      assert.match((await tool('snapshot save')).text, /age1/);
      for (const words of ['snapshot list', 'snapshot verify', 'snapshot prune', 'drill history']) await tool(words);
      await tool(`kv restore --prefix ${product === 'vault' ? 'secret/' : ''}first`);
    });

    it('drills on the spares', async () => {
      const { text } = await change('drill run restore');
      assert.match(text, new RegExp(host(5)));
      assert.ok(text.includes(CHECKS[product]));
      await bed().waitHealthy();
    });

    it('restarts the members by a plan, which keeps the profile', async () => {
      const { stdout } = await bed().cli(['member', 'list', '--profile', 'prod', '--json'], { env });
      const [{ version }] = JSON.parse(stdout).data.members;
      await tool(`upgrade plan --soak 0s --to ${/\d+\.\d+\.\d+/.exec(version)![0]} -o up.yaml`);
      await type('raft-inspector upgrade run up.yaml --execute');
      await bed().waitHealthy();
    });

    it('adds and removes a member, and prints the line for the profile', async () => {
      const added = await change(`member add ${host(4)}`);
      assert.ok(added.text.includes(`host: [${[1, 2, 3, 4].map(host).join(', ')}]`));
      paste(added.text);
      const removed = await change(`member remove ${host(3)}`);
      assert.ok(removed.text.includes(`host: [${[1, 2, 4].map(host).join(', ')}]`));
      paste(removed.text);
      await bed().waitHealthy([1, 2, 4]);
    });

    it('recovers from a survivor that holds more, without a download', async () => {
      await bed().put('third', 'kept', 1);
      for (const n of [2, 4]) await bed().wipe(n);
      // Nothing can be fetched without the key.
      await type(`mv ${HOME}/key.txt key.txt`);
      const { text } = await change('recover run');
      assert.doesNotMatch(text, /Put this line/);
      assert.equal((await bed().readAll(2))['third'], 'kept');
      for (const verb of ['status', 'report', 'undo'])
        await type(`mkdir ${verb} && cd ${verb} && raft-inspector recover ${verb} --profile prod`);
    });

    it('restores the backup onto other hosts when no disk is left', async () => {
      await type(`mv key.txt ${HOME}/key.txt`);
      await tool('snapshot save');
      for (const n of [1, 2, 3, 4]) await bed().wipe(n);
      await type(`mv ${HOME}/key.txt key.txt`);
      assert.match((await tool('recover run', 4)).text, /may hold\s+writes that the hosts lack/);
      await type(`mv key.txt ${HOME}/key.txt`);
      const { text } = await change(`recover run --host ${[1, 2, 3].map(host).join(',')} --override nodes-unreachable`);
      assert.ok(text.includes(`host: [${[1, 2, 3].map(host).join(', ')}]`));
      assert.equal((await bed().readAll(3))['third'], 'kept');
    });
  });
