import assert from 'node:assert/strict';
import type { Diagnosis } from '../../src/engine/model/troubles.ts';
import { useBed } from './bed/bed.ts';

const DROP_INS = '/etc/systemd/system/etcd.service.d';

describe('a server under systemd about which not all is known', function () {
  this.timeout(240_000);
  const bed = useBed({ product: 'etcd', electionMs: 500 });
  const HOSTS = ['--host', 'etcd-1,etcd-2,etcd-3'];

  async function diagnose(): Promise<Diagnosis> {
    const { stdout } = await bed().cli(['doctor', ...HOSTS, '--json']);
    return (JSON.parse(stdout) as { data?: { diagnosis: Diagnosis } }).data?.diagnosis ?? assert.fail(stdout);
  }

  /** Stops the third server, and starts it with these lines in its unit. */
  async function startWith(...lines: string[]): Promise<void> {
    await bed().stopService(3);
    const text = ['[Service]', 'Restart=no', ...lines].join('\n');
    await bed().root(
      3,
      `mkdir -p ${DROP_INS}; cat >${DROP_INS}/test.conf <<'END'\n${text}\nEND\nsystemctl daemon-reload`,
    );
    await bed().root(3, 'systemctl start --no-block etcd; until systemctl is-failed etcd; do sleep 0.1; done');
  }

  it('is said to have been killed, with its memory limit and the size of its database', async () => {
    await startWith('MemoryMax=300000000', 'ExecStart=', `ExecStart=/bin/sh -c 'kill -9 $$$$; exec /usr/bin/etcd'`);
    const said = /killed with SIGKILL.*its memory limit is 300 MB, and its database has [\d.]+ [KM]B/;
    const { servers, evidence } = await diagnose();
    assert.deepEqual(servers, ['etcd-3']);
    assert.match(evidence.join(), said);
    const { stdout, stderr } = await bed().cli(['recover', 'run', ...HOSTS, '--execute']);
    assert.match((stdout + stderr).replaceAll(/\s+/g, ' '), said);
  });

  for (const [title, flags, logged] of [
    ['data directory', '--data-dir "$$(echo /var/lib/etcd)" --election-timeout soon', /invalid value "soon"/],
    ['configuration', '--config-file /etc/etcd/gone.yaml', /it ended with: .*gone\.yaml/],
  ] as const)
    it(`has its log read without its ${title}, and is not changed`, async () => {
      await startWith('ExecStart=', `ExecStart=/bin/sh -c 'exec /usr/bin/etcd ${flags}'`);
      const { cause, servers, evidence } = await diagnose();
      assert.deepEqual([cause, servers], ['bad-settings', ['etcd-3']]);
      assert.match(evidence.join(), logged);
      assert.equal((await bed().cli(['recover', 'run', ...HOSTS, '--execute'])).code, 2);
    });
});
