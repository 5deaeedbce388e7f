import assert from 'node:assert/strict';
import fs from 'node:fs';
import { useBed } from './bed/bed.ts';
import { actions, assertFullStrength, previewAndExecute, recoverRun, writeKeys } from './run-helpers.ts';

/** `slow-HOST` holds the seconds that it takes to open, and `gone-HOST` what it says instead of opening. */
const TUNNEL = `#!/bin/bash
[ ! -e ~/gone-$1 ] || { cat ~/gone-$1 >&2; exit 254; }
[ ! -e ~/slow-$1 ] || sleep "$(cat ~/slow-$1)"
exec 3<>"/dev/tcp/$1/$2" || exit 1
cat <&3 & cat >&3; kill $!
`;

describe('recover run through tunnels, with two of three servers stopped', function () {
  this.timeout(300_000);
  const theBed = useBed({ product: 'etcd' });
  let keys: Record<string, string>;
  const onLaptop = async (script: string): Promise<void> => assert.equal((await theBed().laptop(script)).code, 0);

  before(async () => {
    const bed = theBed();
    keys = await writeKeys(bed, 'before', 3);
    await Promise.all([bed.stopService(1), bed.stopService(2)]);
    fs.writeFileSync(bed.laptopPath('tunnel'), TUNNEL, { mode: 0o755 });
    await onLaptop('echo "  ProxyCommand ~/tunnel %h %p" >>.ssh/config');
  });
  afterEach(() => onLaptop('rm -f slow-* gone-*'));

  it('waits for a slow tunnel, and starts the servers behind it', async () => {
    await onLaptop('echo 6 >slow-etcd-1; echo 6 >slow-etcd-2');
    const { data, said } = await recoverRun(theBed());
    assert.equal(data.situation, 'start', said);
  });

  it('does not give up machines that the survivor reaches', async () => {
    await onLaptop('echo 100 >slow-etcd-1; echo 100 >slow-etcd-2');
    const result = await recoverRun(theBed());
    assert.equal(result.code, 6, result.said);
    assert.deepEqual(actions(result), ['missing', 'missing', 'recover']);
    assert.match(result.data.risks.join(' '), /etcd-1 does not answer \(the connection timed out after 15 s\)/);
    assert.match(result.error?.message ?? '', /although etcd-3 can connect to etcd-1:22/);
  });

  it('quotes a tunnel that fails, and prints a command without it, which asks whether the machines are off', async () => {
    await onLaptop('echo "An error occurred (TargetNotConnected)" | tee gone-etcd-1 >gone-etcd-2');
    const { code, error, next, said } = await recoverRun(theBed());
    assert.equal(code, 6, said);
    assert.match(error?.message ?? '', /TargetNotConnected/);
    const without = await theBed().laptop(next[0]!);
    assert.equal(without.code, 4);
    assert.match(without.stdout + without.stderr, /--host etcd-3 .*--override nodes-unreachable/);
  });

  it('rebuilds the cluster through shared connections with two sessions each', async () => {
    const bed = theBed();
    for (const n of bed.members)
      await bed.root(n, 'echo "MaxSessions 2" >>/etc/ssh/sshd_config; systemctl restart ssh');
    for (const n of [1, 2]) await bed.root(n, 'rm -r /var/lib/etcd/member');
    await onLaptop(`echo "  ControlPath ~/.ssh/shared-%h" >>.ssh/config
      for n in 1 2 3; do
        for _ in $(seq 50); do ssh -M -f -N etcd-$n >>masters.log 2>&1 </dev/null && break; sleep 0.2; done
      done
      mv .ssh/id_ed25519 key`);
    await assertFullStrength(bed, await previewAndExecute(bed, 'recover'), keys);
  });
});
