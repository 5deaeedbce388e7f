import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { checkStatus, type DoctorCheck } from '../../../../../src/engine/model/doctor-check.ts';
import { issueMember, makeAuthority } from '../../../../../src/engine/raft/adapters/certificates.ts';
import { initMember } from '../../../../../src/engine/library/member.ts';
import { examineHost, examineHosts } from '../../../../../src/engine/workflows/doctor/host/examine-host.ts';
import { type ConfiguredHost, configuredHosts } from '../../../../helpers/configured-host.ts';
import { unpackMember } from '../../../../helpers/corpus.ts';
import { KUBERNETES_CACHE, kubernetesMissing } from '../../../../helpers/kubernetes.ts';
import { skipWithout } from '../../../../helpers/skip-without.ts';
import { layVaultDisk } from '../../../../helpers/vault-disks.ts';

const LONG_AGO = { days: 1, nowMs: Date.now() - 10 * 86_400_000 };

/** Returns a function that gives the worst check of a name, as `status: detail`. */
function byName(checks: readonly DoctorCheck[]) {
  const find = (name: string): DoctorCheck | undefined => {
    const named = checks.filter((check) => check.name === name);
    return named.find(({ ok }) => ok !== true) ?? named[0];
  };
  const show = (name: string): string => {
    const check = find(name);
    return check === undefined ? 'absent' : `${checkStatus(check)}: ${check.detail}`;
  };
  return Object.assign(show, { fix: (name: string): string => find(name)?.fix ?? '' });
}

async function examine({ at }: ConfiguredHost, from: string) {
  return byName((await examineHost({ from: at(from), measures: false, ask: async () => null })).checks);
}

async function examineRemotely({ at, host }: ConfiguredHost, from: string) {
  return byName((await examineHosts([host], { from: at(from) }, { measures: false })).hosts[0]?.checks ?? []);
}

function edit({ at }: ConfiguredHost, file: string, old: string | RegExp, text: string): void {
  fs.writeFileSync(at(file), fs.readFileSync(at(file), 'utf8').replace(old, text));
}

function copyData({ at }: ConfiguredHost, name: string, member: string): void {
  execFileSync('cp', ['-r', '--sparse=always', unpackMember(name, member), at('data')]);
}

/** Writes `ca.crt` and a pair for each stem. A pair whose stem begins with `old` has expired. */
async function writeCertificates({ at }: ConfiguredHost, hostsByStem: Record<string, string[]>, ca = 'ca.crt') {
  const authority = await makeAuthority('test');
  fs.mkdirSync(path.dirname(at(ca)), { recursive: true });
  fs.writeFileSync(at(ca), authority.certificatePem);
  for (const [stem, hosts] of Object.entries(hostsByStem)) {
    const validity = /^old|apiserver/.test(path.basename(stem)) ? LONG_AGO : {};
    const issued = await issueMember(authority, { clusterId: 'shop', memberId: 'n1', hosts }, validity);
    fs.writeFileSync(at(`${stem}.crt`), issued.certificatePem);
    fs.writeFileSync(at(`${stem}.key`), issued.privateKeyPem, { mode: 0o600 });
  }
  return authority;
}

function pod(image: string, ...flags: string[]): string {
  const mounts = { '/var/lib/etcd': '@/data', '/etc/kubernetes/pki/etcd': '@/kubernetes/pki/etcd' };
  const command = ['etcd', '--data-dir=/var/lib/etcd', ...flags];
  const volumeMounts = Object.keys(mounts).map((mountPath, at) => ({ name: `v${at}`, mountPath }));
  const volumes = Object.values(mounts).map((outside, at) => ({ name: `v${at}`, hostPath: { path: outside } }));
  const containers = [{ name: 'etcd', image: `registry.k8s.io/etcd:${image}`, command, volumeMounts }];
  return JSON.stringify({ kind: 'Pod', spec: { containers, volumes } });
}

describe('doctor host compares the settings with the data', function () {
  this.timeout(120_000);
  const configure = configuredHosts();

  it('a static pod: its image, a leftover flag and its initial cluster, here and over a connection', async () => {
    const host = configure({ 'etcd.yaml': pod('3.4.23-0', '--force-new-cluster', '--initial-cluster=n1=http://a:1') });
    copyData(host, 'etcd/healthy-3530', 'n1');
    const here = await examine(host, 'etcd.yaml');
    for (const check of [here, await examineRemotely(host, 'etcd.yaml')]) {
      assert.match(check('version'), /^wrong: the image \S+ is etcd 3\.4\.23, and the data is of 3\.5/);
      assert.match(check('leftovers'), /^wrong: force-new-cluster is set: .* removes n[23] and n[23]/);
      assert.match(check('initial-cluster'), /^warning: outdated: .* creates a new, empty cluster$/);
      assert.match(check('owner'), /^good/);
    }
    const flags = here.fix('initial-cluster').match(/--\S+/g) ?? [];
    fs.writeFileSync(host.at('etcd.yaml'), pod('3.5.30-0@sha256:00', ...flags).replaceAll('@/', `${host.root}/`));
    // Without --from, the manifest is found by its data directory.
    const options = { dataDir: host.at('data'), settingsFiles: [host.at('etcd.yaml')], ask: async () => null };
    const check = byName((await examineHost({ ...options, measures: false })).checks);
    for (const name of ['data', 'version', 'leftovers', 'initial-cluster', 'membership', 'identity'])
      assert.match(check(name), /^good/, name);

    const urlOfN2 = /n2=([^,]+)/.exec(flags[0] ?? '')?.[1] ?? '';
    edit(host, 'etcd.yaml', '"etcd","--', `"etcd","--initial-advertise-peer-urls=${urlOfN2}","--`);
    assert.match((await examine(host, 'etcd.yaml'))('identity'), /^wrong: the data belongs to n1, but .* of n2$/);
    edit(host, 'etcd.yaml', urlOfN2, 'http://moved:2380');
    assert.match((await examine(host, 'etcd.yaml')).fix('identity'), /member update n1 http:\/\/moved:2380 --endpoint/);
  });

  it('the program of a unit, and damage that keeps the server from starting', async () => {
    // A stand-in that only prints a version.
    const host = configure({
      'bin/etcd': '#!/bin/sh\n[ "$1" = --version ] && echo "etcd Version: 3.4.23"\n',
      'etcd.service': '[Service]\nExecStart=@/bin/etcd --data-dir @/data\n',
    });
    fs.chmodSync(host.at('bin/etcd'), 0o755);
    copyData(host, 'etcd/healthy-3530', 'n1');
    fs.truncateSync(host.at('data/member/snap/db'), 5000);
    for (const check of [await examine(host, 'etcd.service'), await examineRemotely(host, 'etcd.service')]) {
      assert.match(check('version'), /^wrong: \S+bin\/etcd is etcd 3\.4\.23/);
      assert.match(check('data'), /^wrong/);
    }
  });

  it("kubeadm's client certificate, and the command that renews it", async function () {
    const flags = ['cert-file=@server.crt', 'key-file=@server.key', 'trusted-ca-file=@ca.crt'];
    const host = configure({
      'etcd.yaml': pod('3.5.30-0', ...flags.map((flag) => `--${flag.replace('@', '/etc/kubernetes/pki/etcd/')}`)),
      'data/lost+found/.keep': '',
      'kubeadm.yaml':
        'apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\nlocalAPIEndpoint: {advertiseAddress: 192.0.2.1}\n' +
        '---\napiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.34.0\ncertificatesDir: @/kubernetes/pki\n',
    });
    const pairs = { 'kubernetes/pki/etcd/server': ['cp1'], 'kubernetes/pki/apiserver-etcd-client': [] };
    const authority = await writeCertificates(host, pairs, 'kubernetes/pki/etcd/ca.crt');
    const check = await examine(host, 'etcd.yaml');
    assert.match(check('certificate'), /^good/);
    assert.match(check('client-certificate'), /^wrong: expired on .*\(kube-apiserver uses it\)$/);

    skipWithout(this, kubernetesMissing());
    fs.writeFileSync(host.at('kubernetes/pki/etcd/ca.key'), authority.privateKeyPem, { mode: 0o600 });
    const words = check.fix('client-certificate').split(': kubeadm ')[1]?.split(' ') ?? [];
    const kubeadm = path.join(KUBERNETES_CACHE, 'bin/kubeadm');
    execFileSync(kubeadm, [...words, '--config', host.at('kubeadm.yaml')], { stdio: 'pipe' });
    assert.match((await examine(host, 'etcd.yaml'))('client-certificate'), /^good/);
  });

  it("all of kubeadm's certificates, if those of the control plane have expired too", async () => {
    const flags = ['cert-file=@server.crt', 'key-file=@server.key'];
    const host = configure({
      'etcd.yaml': pod('3.5.30-0', ...flags.map((flag) => `--${flag.replace('@', '/etc/kubernetes/pki/etcd/')}`)),
      'data/lost+found/.keep': '',
    });
    const pairs = { 'kubernetes/pki/etcd/server': ['cp1'], 'kubernetes/pki/front-proxy-client': [] };
    await writeCertificates(
      host,
      { ...pairs, 'kubernetes/pki/apiserver-etcd-client': [] },
      'kubernetes/pki/etcd/ca.crt',
    );
    const alone = await examine(host, 'etcd.yaml');
    assert.equal(alone('control-plane-certificate'), 'absent');
    assert.match(alone.fix('client-certificate'), /kubeadm certs renew apiserver-etcd-client/);

    await writeCertificates(host, { 'kubernetes/pki/apiserver': [] });
    for (const check of [await examine(host, 'etcd.yaml'), await examineRemotely(host, 'etcd.yaml')]) {
      assert.match(check('control-plane-certificate'), /^warning: \S+\/apiserver\.crt expired on/);
      assert.match(
        check.fix('client-certificate'),
        /certs renew all.*restart the static pods.*admin\.conf over each copy/,
      );
    }
  });

  it('the certificates of k3s, which a restart of every node renews', async () => {
    const tls = 'k3s/server/tls/etcd';
    const host = configure({
      'etcd.yml': `data-dir: @/data\nlisten-peer-urls: https://127.0.0.1:12380\ncert-file: @/${tls}/old.crt\n`,
      'data/lost+found/.keep': '',
    });
    await writeCertificates(host, { [`${tls}/old`]: [] }, `${tls}/ca.crt`);
    const fix = (await examine(host, 'etcd.yml')).fix('certificate');
    assert.match(fix, /^Restart k3s on each server, .* each agent\..* \/etc\/rancher\/k3s\/k3s\.yaml$/);
  });

  it("Vault's listeners, retry_join, node_id and peers.json", async () => {
    const listener = (port: number, stem: string): string =>
      `listener "tcp" {\n address = "127.0.0.1:${port}"\n tls_cert_file = "@/${stem}.crt"\n tls_key_file = "@/${stem}.key"\n}\n`;
    const join = (stem: string): string =>
      ` retry_join {\n leader_api_addr = "https://${stem}:1"\n leader_ca_cert_file = "@/ca.crt"\n` +
      ` leader_client_cert_file = "@/${stem}.crt"\n leader_client_key_file = "@/${stem}.key"\n }\n`;
    const host = configure({
      'vault.hcl':
        `storage "raft" {\n path = "@/data"\n node_id = "vault-1"\n${join('own')}${join('old')}}\n` +
        `${listener(18_200, 'own')}${listener(18_300, 'old')}cluster_addr = "https://127.0.0.1:8201"\n`,
    });
    await writeCertificates(host, { own: ['vault.example.org'], old: [] });
    layVaultDisk(host.at('data'));
    fs.writeFileSync(host.at('data/raft/peers.json'), '[{"id": "v1", "address": "127.0.0.1:8201"}]');
    for (const check of [await examine(host, 'vault.hcl'), await examineRemotely(host, 'vault.hcl')]) {
      assert.match(check('certificate'), /^wrong: expired/);
      assert.match(check('join-certificate'), /^wrong: expired/);
      assert.equal(check('ports'), 'good: 18200, 18201, 18300, 18301 free');
      assert.match(check('identity'), /^wrong: the server has the id vault-1, but the data lists only v1, v2 and v3/);
      assert.match(check.fix('identity'), /^Write v1 into its settings as node_id/);
      assert.match(check('leftovers'), /^wrong: raft\/peers\.json is present/);
    }
    edit(host, 'vault.hcl', /\/old\./g, '/own.');
    edit(host, 'vault.hcl', 'vault-1', 'v1');
    fs.rmSync(host.at('data/raft/peers.json'));
    const check = await examine(host, 'vault.hcl');
    for (const name of ['data', 'certificate', 'join-certificate', 'join-authority', 'identity', 'leftovers'])
      assert.match(check(name), /^good/, name);
    fs.appendFileSync(host.at('vault.hcl'), 'api_addr = "https://127.0.0.1:18200"\n');
    assert.match(
      (await examine(host, 'vault.hcl'))('certificate'),
      /not valid for 127\.0\.0\.1, only for .*vault\.example\.org/,
    );
  });

  it('settings with which a new Vault starts, but cannot join', async () => {
    const causeOf = async (address: string, key: string): Promise<string | undefined> => {
      const join = (n: number): string => `retry_join {\nleader_api_addr = "https://v${n}:1"\n${key} = "/ca.crt"\n}\n`;
      const { at } = configure({
        'vault.hcl': `storage "raft" {\npath = "@/data"\n${join(1)}${join(2)}}\ncluster_addr = "https://${address}:8201"\n`,
      });
      fs.mkdirSync(at('data'), { recursive: true });
      const { checks } = await examineHost({ from: at('vault.hcl'), measures: false, ask: async () => null });
      return checks.find(({ name, cause }) => name === 'settings' && cause !== undefined)?.cause?.id;
    };
    assert.equal(await causeOf('v3', 'leader_ca_cert_file'), undefined);
    assert.equal(await causeOf('127.0.0.1', 'leader_ca_cert_file'), 'advertises-loopback');
    assert.equal(await causeOf('v3', 'leader_ca_cert'), 'bad-settings');
  });

  it("Consul's old and new keys for TLS, its node_id and bootstrap", async () => {
    const top =
      'server = true\ndata_dir = "@/data"\ndatacenter = "east"\nports {\n server = 18300\n http = -1\n https = 18501\n}\n';
    const pair = (stem: string): string =>
      `cert_file = "@/${stem}.crt"\nkey_file = "@/${stem}.key"\nca_file = "@/ca.crt"\n`;
    const host = configure({
      'old.hcl': `${top}${pair('own')}verify_server_hostname = true\nbootstrap = true\nnode_id = "${'0'.repeat(8)}-0000-0000-0000-${'0'.repeat(12)}"\n`,
      'new.hcl': `${top}tls {\n defaults {\n${pair('own')}}\n https {\n${pair('old')}}\n}\n`,
    });
    await writeCertificates(host, { own: ['server.dc1.consul'], old: [] });
    copyData(host, 'consul/quorum-loss-187', 'consul-2');
    const old = await examine(host, 'old.hcl');
    assert.match(old('certificate'), /^wrong: not valid for server\.east\.consul, only for .*server\.dc1\.consul/);
    assert.equal(old('ports'), 'good: 18300, 8301, 18501 free');
    assert.match(old('leftovers'), /^warning: bootstrap is set in a cluster of 3 voters/);
    assert.match(old('identity'), /^wrong: the server has the id 0{8}-/);
    const [, id = ''] = /The servers are (\S+)/.exec(old.fix('identity')) ?? [];
    fs.appendFileSync(host.at('new.hcl'), `node_id = "${id}"\n`);
    const current = await examine(host, 'new.hcl');
    assert.match(current('certificate'), /^wrong: expired/);
    for (const name of ['peer-certificate', 'identity', 'membership']) assert.match(current(name), /^good/, name);
  });

  it("Nomad's tls block, and an authority that has expired", async () => {
    const host = configure({
      'data/lost+found/.keep': '',
      'nomad.hcl':
        'data_dir = "@/data"\nserver {\n enabled = true\n}\nports {\n http = 14646\n}\ntls {\n rpc = true\n' +
        ' verify_server_hostname = true\n cert_file = "@/own.crt"\n key_file = "@/own.key"\n ca_file = "@/ca.crt"\n}\n',
    });
    await writeCertificates(host, { own: ['client.global.nomad'] });
    const check = await examine(host, 'nomad.hcl');
    assert.match(check('certificate'), /^wrong: not valid for server\.global\.nomad, only for .*client\.global\.nomad/);
    assert.equal(check('ports'), 'good: 14646, 4647, 4648 free');
    edit(host, 'nomad.hcl', 'rpc = true', 'http = true');
    fs.writeFileSync(host.at('ca.crt'), (await makeAuthority('old', LONG_AGO)).certificatePem);
    assert.match((await examine(host, 'nomad.hcl'))('certificate'), /^wrong: the authority in \S+ expired on/);
  });

  it('the embedded engine: relative paths, and the id in the file, the data and the certificate', async () => {
    const text = (id: string): string =>
      `clusterId: shop\nmember: {id: ${id}}\ndataDir: ../data\nlisten: 127.0.0.1:17001\nballastBytes: 0\n` +
      `initialMembers: [{id: ${id}, address: 127.0.0.1:17001}]\ntls: {ca: ../ca.crt, cert: ../own.crt, key: ../own.key}\n`;
    const host = configure({
      'etc/n1.yaml': text('n1'),
      'etc/n2.yaml': text('n2'),
      'etc/bad.yaml': `${text('n1')}x: 1\n`,
    });
    await writeCertificates(host, { own: [] });
    await initMember({ config: host.at('etc/n1.yaml') });
    const [own, other] = [await examine(host, 'etc/n1.yaml'), await examineRemotely(host, 'etc/n2.yaml')];
    for (const name of ['data', 'certificate', 'identity', 'membership']) assert.match(own(name), /^good/, name);
    assert.match(other('identity'), /^wrong: .*member\.id is n2, but n1 in the data/);
    assert.match(other('certificate'), /^wrong: not valid for \S+member\/n2, only for \S+member\/n1$/);
    assert.match((await examine(host, 'etc/bad.yaml'))('settings'), /^wrong: .*unknown key "x"/);
  });

  it('names the ids that belong into an empty node-id or a rejected peers.json', async () => {
    const host = configure({ 'consul.hcl': 'server = true\nnode_name = "c"\ndata_dir = "@/data"\n' });
    copyData(host, 'consul/quorum-loss-187', 'consul-2');
    fs.writeFileSync(host.at('data/node-id'), '');
    fs.writeFileSync(host.at('data/raft/peers.json'), '["127.0.0.1:8300"]');
    const check = await examine(host, 'consul.hcl');
    for (const name of ['data', 'leftovers']) assert.match(check.fix(name), /[0-9a-f-]{36} \(/, name);
  });
});
