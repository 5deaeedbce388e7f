// The real kubelet, containerd and runc on a host of the bed. They stay in the host's namespaces and below its cgroup.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { KUBERNETES_CACHE } from '../../../helpers/kubernetes.ts';
import { BOOT_DIRECTORY, type Disk } from '../disk.ts';

export const KUBERNETES_PROGRAMS = path.join(KUBERNETES_CACHE, 'bin');
export const RUNTIME = path.join(KUBERNETES_CACHE, 'runtime/usr');
export const REPOSITORY = 'images.invalid';
/** The programs of the images are in this directory of each host, which is not in its PATH. */
export const IMAGE_PROGRAMS = '/opt/images';

/** The kubelet insists on these values, and writes none that it finds in place. It reads copies of the kernel's files. */
const KERNEL_SETTINGS = {
  'kernel/panic': 10,
  'kernel/panic_on_oops': 1,
  'kernel/keys/root_maxkeys': 1_000_000,
  'kernel/keys/root_maxbytes': 25_000_000,
  'vm/overcommit_memory': 1,
  'vm/panic_on_oom': 0,
};

const CONTAINERD = `version = 2
disabled_plugins = [${['aufs', 'btrfs', 'devmapper', 'zfs'].map((name) => `"io.containerd.snapshotter.v1.${name}"`).join(', ')}]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${REPOSITORY}/pause:local"
disable_apparmor = true
restrict_oom_score_adj = true
`;

const KUBELET = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
staticPodPath: /etc/kubernetes/manifests
cgroupDriver: cgroupfs
enforceNodeAllocatable: []
failSwapOn: false
makeIPTablesUtilChains: false
oomScoreAdj: 0
resolvConf: ''
enableServer: false
evictionHard: {memory.available: 0%}
imageGCHighThresholdPercent: 100
`;

/**
 * A host's cgroup has no controllers, so the limits of a container are dropped. The programs are mounted into each
 * container, because importing them on every host would take longer than the tests.
 */
const RUNC = String.raw`#!/bin/sh
previous=
for word; do
  [ "$previous" != --bundle ] || /bed/bin/sed -E -i -e 's/,"(cpu|memory|unified)":\{[^{}]*\}//g' \
    -e 's|"mounts":\[|&{"destination":"${IMAGE_PROGRAMS}","source":"${IMAGE_PROGRAMS}","type":"bind","options":["rbind","ro"]},|' \
    "$word/config.json"
  previous=$word
done
exec /opt/runtime/sbin/runc "$@"
`;

const CONTAINERD_UNIT = `[Service]
Type=notify
ExecStart=/usr/bin/containerd
ExecStartPost=/usr/bin/ctr --namespace k8s.io images import /opt/images.tar
Delegate=yes
KillMode=process
`;

const KUBELET_UNIT = `[Unit]
Wants=containerd.service
After=containerd.service
StartLimitIntervalSec=0

[Service]
ExecStartPre=/bin/ln -sf /dev/null /dev/kmsg
# Without a cpu controller the kubelet can create this cgroup, but not update it.
ExecStartPre=-/bin/rmdir /sys/fs/cgroup/kubepods/besteffort
ExecStart=/usr/bin/kubelet --config /var/lib/kubelet/config.yaml --kubeconfig /etc/kubernetes/kubelet.conf
Restart=always
RestartSec=1
`;

export const ENABLE_KUBELET = `ln -sf /usr/lib/systemd/system/kubelet.service ${BOOT_DIRECTORY.systemd}/`;

/** Installs the kubelet without enabling it. @param images The archive that `buildImages` has written. */
export function installKubelet(disk: Disk, images: string): void {
  disk.share(RUNTIME, '/opt/runtime');
  for (const name of ['containerd', 'containerd-shim-runc-v2', 'ctr'])
    disk.link(`/usr/bin/${name}`, `/opt/runtime/bin/${name}`);
  disk.write('/usr/local/sbin/runc', RUNC, { mode: 0o755 });
  disk.share(KUBERNETES_PROGRAMS, `${IMAGE_PROGRAMS}/kubernetes`);
  for (const name of ['kubelet', 'kubectl', 'kubeadm'])
    disk.link(`/usr/bin/${name}`, `${IMAGE_PROGRAMS}/kubernetes/${name}`);
  disk.share(images, '/opt/images.tar');
  disk.write('/etc/containerd/config.toml', CONTAINERD);
  disk.write('/var/lib/kubelet/config.yaml', KUBELET);
  disk.write('/usr/lib/systemd/system/containerd.service', CONTAINERD_UNIT);
  disk.write('/usr/lib/systemd/system/kubelet.service', KUBELET_UNIT);
  for (const [name, value] of Object.entries(KERNEL_SETTINGS)) {
    disk.write(`/bed/kernel/${name}`, `${value}\n`);
    disk.addMount(`root/bed/kernel/${name}`, `/proc/sys/${name}`, 'bind,ro');
  }
}

/** Writes one image with these tags, in the format of `docker save`. It has the C library and the sandbox's `pause`. */
export function buildImages(directory: string, tags: readonly string[]): string {
  const root = path.join(directory, 'layer');
  fs.mkdirSync(root, { recursive: true });
  fs.copyFileSync('/bin/sleep', path.join(root, 'pause'));
  const libraries = execFileSync('ldd', ['/bin/sleep'], { encoding: 'utf8' }).match(/\/\S+/g) ?? [];
  execFileSync('cp', ['--dereference', '--parents', ...libraries, root]);
  execFileSync('tar', ['-C', root, '-cf', 'layer.tar', '.'], { cwd: directory });
  const digest = createHash('sha256').update(fs.readFileSync(path.join(directory, 'layer.tar')));
  const files = {
    'config.json': {
      architecture: process.arch === 'x64' ? 'amd64' : process.arch,
      os: 'linux',
      config: { Env: [`PATH=${IMAGE_PROGRAMS}/kubernetes:${IMAGE_PROGRAMS}/etcd`], Entrypoint: ['/pause', 'infinity'] },
      rootfs: { type: 'layers', diff_ids: [`sha256:${digest.digest('hex')}`] },
    },
    'manifest.json': [
      {
        Config: 'config.json',
        RepoTags: ['pause:local', ...tags].map((tag) => `${REPOSITORY}/${tag}`),
        Layers: ['layer.tar'],
      },
    ],
  };
  for (const [name, content] of Object.entries(files))
    fs.writeFileSync(path.join(directory, name), JSON.stringify(content));
  execFileSync('tar', ['-cf', 'images.tar', 'layer.tar', ...Object.keys(files)], { cwd: directory });
  return path.join(directory, 'images.tar');
}
