import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { findEtcd } from '../../../src/engine/products/etcd/server.ts';
import { etcdBinaries, etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { type ClusterMaker, expiredValidity } from '../cluster.ts';

const MINORS = { older: '3.4', current: '3.5' } as const;
const [ROOT_USER, USER_WITHOUT_ROLE] = ['root:secret', 'monitor:secret'];
const EXTRA = ['--bcrypt-cost', '4'];

interface EndpointStatus {
  Endpoint: string;
  Status: { header: { member_id: number }; leader?: number };
}

/** Any user may look. Snapshots and changes need the root role. */
export const etcd: ClusterMaker = {
  missing: etcdBinariesMissing,
  async start(build, certificates) {
    const trio = await EtcdTrio.startSecured(MINORS[build], { certificates, extra: EXTRA });
    const { endpoints, names } = trio;
    const name = (at: number): string => names[at] ?? '';
    const file = (base: string): string => path.join(trio.root, base);
    const isRunning = (at: number): boolean => trio.server(name(at))?.hasEnded === false;
    const etcdctl = async (...words: string[]): Promise<string> => {
      const running = endpoints.filter((_, at) => isRunning(at)).join(',');
      const flags = ['--endpoints', running, ...trio.words.slice(2)];
      return (await promisify(execFile)(path.join(etcdBinaries('3.5'), 'etcdctl'), [...flags, ...words])).stdout;
    };

    // Authentication has to be off while a cluster goes from 3.4 to 3.5.
    const older = new Set(build === 'older' ? names : []);
    let hasUsers = false;
    const requireUsers = async (): Promise<void> => {
      if (hasUsers || older.size > 0) return;
      for (const user of [ROOT_USER, USER_WITHOUT_ROLE]) await etcdctl('user', 'add', user);
      await etcdctl('user', 'grant-role', 'root', 'root');
      await etcdctl('auth', 'enable');
      hasUsers = true;
    };
    await requireUsers();

    // etcd reads these files for every new connection.
    const writeCertificate = async (at: number, validity = {}): Promise<void> => {
      const { certificate, key } = await certificates.member(name(at), validity);
      fs.writeFileSync(file(`${name(at)}.crt`), certificate);
      fs.writeFileSync(file(`${name(at)}.key`), key, { mode: 0o600 });
    };
    const restart = async (at: number): Promise<void> => {
      await trio.server(name(at))?.stop();
      await writeCertificate(at);
      const own = ['--cert-file', file(`${name(at)}.crt`), '--key-file', file(`${name(at)}.key`)];
      await trio.run(name(at), MINORS.current, { extra: [...trio.extra, ...own], readyMs: 90_000 });
      older.delete(name(at));
    };

    return {
      endpoints,
      names,
      version: (await findEtcd(path.join(etcdBinaries(MINORS.current), 'etcd')))?.version ?? '',
      program: path.join(etcdBinaries(MINORS.current), 'etcd'),
      variable: 'ETCDCTL_USER',
      guardsMemberList: false,
      strangerRule: 'mixed-clusters',
      rejoins: false,
      secret: (task) => (hasUsers ? (task === 'look' ? USER_WITHOUT_ROLE : ROOT_USER) : null),
      directory: (at) => file(name(at)),
      async leader() {
        // With certificates that have expired, etcdctl fails and still prints the other members.
        const text = await etcdctl('endpoint', 'status', '-w', 'json', '--command-timeout', '2s').catch(
          (error: { stdout: string }) => error.stdout,
        );
        const statuses = (JSON.parse(text) ?? []) as EndpointStatus[];
        const leading = statuses.find(({ Status }) => Status.header.member_id === Status.leader);
        return leading === undefined ? null : endpoints.indexOf(leading.Endpoint);
      },
      afterUpgrade: requireUsers,
      isRunning,
      pid: (at) => trio.server(name(at))?.pid,
      kill: (at) => trio.kill(name(at)),
      restart,
      // It ends when its peers tell it that it was removed.
      startRemoved: (at) => trio.run(name(at), MINORS.current, { readyMs: 10_000 }).catch(() => undefined),
      seal: null,
      async expire(at) {
        await restart(at);
        await writeCertificate(at, expiredValidity());
      },
      renew: (at) => writeCertificate(at),
      async startStranger() {
        const other = await EtcdTrio.startSecured(MINORS.current, { certificates, names: ['x1'] });
        return { endpoint: other.endpoints[0] ?? '', end: () => other.end() };
      },
      end: () => trio.end(),
    };
  },
};
