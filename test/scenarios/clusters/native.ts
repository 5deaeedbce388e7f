import { X509Certificate } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { RaftClient } from '../../../src/engine/raft/client/raft-client.ts';
import { BIN, runJson } from '../../helpers/cli.ts';
import { until } from '../../helpers/lab.ts';
import { NativeTrio } from '../../helpers/native-trio.ts';
import { pause } from '../../helpers/pause.ts';
import { releasedBuild } from '../../helpers/released-build.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';
import { inSeconds, ISSUER, tokenIssuer } from '../../helpers/token-issuer.ts';
import type { Build, ClusterMaker } from '../cluster.ts';

const TIMING = { heartbeatMs: 150, electionMinMs: 1000, electionMaxMs: 2000 };
const LAST_SECONDS = 6;

function program(build: Build): { bin: string } | { missing: string } {
  return build === 'older' ? releasedBuild('582d6975') : { bin: BIN };
}

/** Looking needs no token. Snapshots and changes need the role `operate`. */
export const native: ClusterMaker = {
  missing(build) {
    const found = program(build);
    return 'missing' in found ? found.missing : null;
  },
  async start(build, certificates) {
    const issuer = await tokenIssuer();
    const operate = await issuer.sign('operate', { exp: inSeconds(7200) });
    const keys = path.join(temporaryDirectory('raft-inspector-keys-'), 'keys.json');
    fs.writeFileSync(keys, issuer.keySet);
    const options = { authority: certificates, settings: () => ({ timing: TIMING, auth: { keys, issuer: ISSUER } }) };
    const trio = await NativeTrio.start((program(build) as { bin: string }).bin, options);
    const { endpoints, names } = trio;
    const name = (at: number): string => names[at] ?? '';
    const reloads = (at: number): unknown =>
      trio.log(name(at)).findLast((line) => JSON.stringify(line).includes('certificate reloaded'))?.['time'];
    /** Returns when the certificate ends, or null if the member did not take it in time. */
    const install = async (at: number, validity: { days?: number }, withinMs: number): Promise<number | null> => {
      const [before, material] = [reloads(at), await certificates.member(name(at), validity)];
      trio.write(name(at), material);
      const isTaken = await until('a reload', () => reloads(at) !== before, withinMs).catch(() => false);
      return isTaken ? Date.parse(new X509Certificate(material.certificate).validTo) : null;
    };

    return {
      endpoints,
      names,
      version: runJson<{ build: string }>(['version']).envelope.data.build,
      program: null,
      variable: 'RAFT_INSPECTOR_TOKEN',
      guardsMemberList: false,
      strangerRule: 'wrong-lineage',
      rejoins: false,
      secret: (task) => (task === 'look' ? null : operate),
      directory: (at) => path.join(trio.root, `${name(at)}.data`),
      async leader() {
        const client = new RaftClient({ endpoints, tls: trio.tls });
        const { leader } = await client.status({ timeoutMs: 5000 }).finally(() => client.close());
        return leader === null ? null : names.indexOf(leader);
      },
      isRunning: (at) => trio.server(name(at))?.hasEnded === false,
      pid: (at) => trio.server(name(at))?.pid,
      kill: async (at) => trio.server(name(at))?.kill(),
      restart: (at) => trio.restart(name(at), BIN),
      startRemoved: (at) => trio.run(name(at), BIN).catch(() => undefined),
      seal: null,
      // A member accepts no certificate that has expired, so it gets one that is about to.
      async expire(at) {
        const validity = { days: LAST_SECONDS / 86_400 };
        const endsAt = await until('a short certificate', () => install(at, validity, LAST_SECONDS * 1000));
        await pause(endsAt + 1000 - Date.now());
      },
      async renew(at) {
        await until('a new certificate', () => install(at, {}, 30_000));
      },
      async startStranger() {
        const other = await NativeTrio.start(BIN, { ...options, names: ['x1'] });
        return { endpoint: other.endpoints[0] ?? '', end: () => other.end() };
      },
      async end() {
        await trio.end();
        fs.rmSync(path.dirname(keys), { recursive: true, force: true });
      },
    };
  },
};
