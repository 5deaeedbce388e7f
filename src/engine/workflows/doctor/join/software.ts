import { execFile } from 'node:child_process';
import type { ClusterKind } from '../../../live/cluster.ts';
import type { MemberList } from '../../../live/member-list.ts';
import { compareVersions, judgeStep, minorOf } from '../../upgrade/version-rules.ts';
import { type DoctorCheck, good, notKnown, warning, wrong } from '../check.ts';

const ASK_MS = 5000;
const MAX_BYTES = 64 * 1024;

/** How a program says which version it is: it starts nothing. */
const ASKING: Readonly<Partial<Record<ClusterKind, readonly [word: string, answer: RegExp]>>> = {
  etcd: ['--version', /etcd Version: (\d+\.\d+\.\d+\S*)/],
  consul: ['version', /Consul v(\d+\.\d+\.\d+\S*)/],
  nomad: ['version', /Nomad v(\d+\.\d+\.\d+\S*)/],
  vault: ['version', /Vault v(\d+\.\d+\.\d+[^\s,]*)/],
};

/** The version of a server program: `program`, else that of its kind on PATH. Null where there is none. */
export function versionOfProgram(kind: ClusterKind, program: string = kind): Promise<string | null> {
  const [word, answer] = ASKING[kind] ?? [];
  if (word === undefined) return Promise.resolve(null);
  return new Promise((resolve) =>
    execFile(program, [word], { timeout: ASK_MS, maxBuffer: MAX_BYTES }, (_error, stdout) =>
      resolve(answer?.exec(stdout)?.[1] ?? null),
    ),
  );
}

/** Whether a server of this version can join. Null: it is not known. */
export function judgeVersion(kind: ClusterKind, version: string | null, { members }: MemberList): DoctorCheck {
  const name = 'version';
  const [oldest] = members.flatMap((member) => member.version ?? []).toSorted(compareVersions);
  if (version === null) return notKnown(name, 'name the server binary of the new member with --binary');
  if (oldest === undefined) return notKnown(name, 'the members do not tell theirs');
  const take = `Install ${oldest}, as the cluster runs`;
  if (minorOf(version) === minorOf(oldest)) return good(name, `${version}; the cluster runs ${oldest}`);
  const detail = `${version}, and the cluster runs ${oldest}`;
  if (compareVersions(version, oldest) < 0)
    return kind === 'etcd'
      ? wrong(name, `${detail}: etcd does not join a newer cluster`, take)
      : warning(name, `${detail}: it may not read what newer servers wrote`, take);
  const [obstacle] = judgeStep(kind, oldest, version);
  return obstacle === undefined
    ? warning(name, `${detail}: mixed versions are for the time of an upgrade`, take)
    : wrong(name, obstacle.message, take);
}
