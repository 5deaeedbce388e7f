// Certificates are renewed on disk, and nobody tells the servers. The operator types what `doctor` prints.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { issueClient, issueMember, makeAuthority } from '../../../src/engine/raft/adapters/certificates.ts';
import { type Bed, useBed, waitFor } from '../bed/bed.ts';
import { onHost } from '../troubles/breakages.ts';
import { doctor, type } from '../troubles/follow-doctor.ts';

const DAY_MS = 86_400_000;
const EXPIRED = { days: 30, nowMs: Date.now() - 31 * DAY_MS };
const NAMES = { consul: ['server.dc1.consul'], nomad: ['server.global.nomad'], vault: [], etcd: [] };

async function write(bed: Bed, n: number, files: Record<string, string>): Promise<void> {
  for (const [file, text] of Object.entries(files)) await onHost(bed, `printf %s '${text}' >${file}`, n);
}

async function issue(bed: Bed, n: number, { validity = {}, authority = null, hasNames = true } = {}): Promise<void> {
  const hosts = hasNames
    ? [bed.name(n), bed.address(n), 'localhost', '127.0.0.1', ...NAMES[bed.installer.name]]
    : ['other'];
  const member = { clusterId: 'staging', memberId: bed.name(n), hosts };
  const issued = await issueMember(authority ?? JSON.parse(bed.secret('authority')), member, validity);
  await write(bed, n, { '$pair.crt': issued.certificatePem, '$pair.key': issued.privateKeyPem });
}

/** Lets the server load a certificate, and then renews its file. */
async function loadAndRenew(bed: Bed, n: number, old: Parameters<typeof issue>[2]): Promise<void> {
  await issue(bed, n, old);
  const own = `$(openssl x509 -noout -fingerprint -in $pair.crt)`;
  const shown = `openssl s_client -connect ${new URL(bed.endpoint(n)).host} </dev/null 2>/dev/null | openssl x509 -noout -fingerprint`;
  await onHost(bed, 'kill -HUP $pid', n);
  await waitFor('the reload', () => onHost(bed, `[ "$(${shown})" = "${own}" ] && echo loaded`, n));
  await issue(bed, n);
}

const pids = (bed: Bed) => Promise.all(bed.members.map((n) => onHost(bed, 'echo $pid', n)));

async function untilWell(bed: Bed): Promise<void> {
  await waitFor('a healthy report', async () => {
    const { exit, data, next, said } = await doctor(bed);
    assert.deepEqual([exit.code, data.diagnosis, next], [0, null, []], said);
    assert.doesNotMatch(JSON.stringify(data), /not loaded|was not seen/);
  });
}

async function reloadAsPrinted(bed: Bed, next: readonly string[], hosts: readonly number[]): Promise<void> {
  const before = await pids(bed);
  assert.equal(next.length, 1, next.join('\n'));
  assert.deepEqual(
    next[0].match(/(?<=kill -HUP )\d+/g),
    hosts.map((n) => before[n - 1].trim()),
  );
  await type(bed, next[0]);
  await untilWell(bed);
  assert.deepEqual(await pids(bed), before);
}

/** Gives every host a new authority beside the old one, and a certificate of the new one. */
async function renewAuthority(bed: Bed): Promise<void> {
  const authority = await makeAuthority('renewed');
  const both = authority.certificatePem + JSON.parse(bed.secret('authority')).certificatePem;
  for (const n of bed.members) {
    await write(bed, n, { '$(dirname $pair)/ca.crt': both });
    await issue(bed, n, { authority });
  }
  const client = await issueClient(authority, { clusterId: 'staging', name: 'sre' });
  const files = { 'ca.crt': both, 'client.crt': client.certificatePem, 'client.key': client.privateKeyPem };
  for (const [name, text] of Object.entries(files)) fs.writeFileSync(bed.laptopPath(`pki/${name}`), text);
}

for (const product of ['vault', 'consul', 'nomad'] as const)
  describe(`a certificate that ${product} has not loaded`, function () {
    this.timeout(300_000);
    const bed = useBed({ product, electionMs: 2000 });

    it('is a warning with a reload before the old one expires', async () => {
      await loadAndRenew(bed(), 2, { validity: { days: 5 } });
      const { exit, data, next, said } = await doctor(bed());
      assert.deepEqual([exit.code, data.diagnosis], [0, null], said);
      assert.match(data.checks.find(({ name }) => name === 'certificates').detail, /not loaded on \w+-2/);
      await reloadAsPrinted(bed(), next, [2]);
    });

    it('is the diagnosis once it has expired on all servers', async () => {
      for (const n of bed().members) await loadAndRenew(bed(), n, { validity: EXPIRED });
      const { data, next, said } = await doctor(bed());
      assert.deepEqual([data.diagnosis?.cause, data.diagnosis.servers.length], ['certificate-not-loaded', 3], said);
      const blind = await doctor(bed(), [
        '--endpoint',
        bed()
          .members.map((n) => bed().endpoint(n))
          .join(),
      ]);
      assert.equal(blind.data.diagnosis?.cause, 'certificate-expired', blind.said);
      assert.deepEqual(new Set(blind.data.endpoints.map(({ state }) => state)), new Set(['untrusted']));
      await reloadAsPrinted(bed(), next, bed().members);
    });

    it('fails doctor host if the old one has the wrong names', async () => {
      await loadAndRenew(bed(), 3, { hasNames: false });
      const { data, said } = await doctor(bed());
      assert.deepEqual(
        [data.diagnosis?.cause, data.diagnosis.servers],
        ['certificate-not-loaded', [bed().name(3)]],
        said,
      );
      const { code, stdout } = await bed().cli(['doctor', 'host', ...bed().hostFlags([3]), '--no-write', '--json']);
      assert.equal(code, 3, stdout);
      await reloadAsPrinted(bed(), JSON.parse(stdout).next, [3]);
    });

    it('is not reloaded from a file that does not fit its key', async () => {
      const key = await onHost(bed(), 'cat $pair.key', 1);
      await issue(bed(), 1);
      await write(bed(), 1, { '$pair.key': key });
      const { next, said } = await doctor(bed());
      assert.match(said, /do not reload or restart it/);
      assert.doesNotMatch(next.join(), /HUP|restart/);
      await issue(bed(), 1);
    });

    it('comes from a renewed authority', async () => {
      await renewAuthority(bed());
      const { data, next, said } = await doctor(bed());
      if (product === 'vault') assert.match(JSON.stringify(data.checks), /not loaded/, said);
      else assert.equal(data.diagnosis?.cause, 'certificate-not-loaded', said);
      await reloadAsPrinted(bed(), next, bed().members);
    });
  });

describe('an authority that etcd has not loaded', function () {
  this.timeout(300_000);
  const bed = useBed({ product: 'etcd', electionMs: 2000 });

  it('gets a restart only where the others would take the member back', async () => {
    await renewAuthority(bed());
    const all = await doctor(bed());
    assert.deepEqual([all.data.diagnosis?.cause, all.next], ['certificate-not-loaded', []], all.said);
    assert.match(all.data.diagnosis.repair, /refused until a majority has been restarted/);
    for (const n of [1, 2]) await onHost(bed(), 'systemctl restart --no-block $unit', n);
    const { next } = await waitFor('one member with the old authority', async () => {
      const answer = await doctor(bed());
      assert.deepEqual([answer.data.diagnosis?.servers, answer.next.length], [['etcd-3'], 1], answer.said);
      return answer;
    });
    assert.match(next[0], /etcd-3 .*systemctl restart/);
    await type(bed(), next[0]);
    await untilWell(bed());
  });
});
