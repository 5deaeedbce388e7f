import { UsageError } from '../../../errors.ts';
import type { ClusterKind } from '../../../live/cluster.ts';
import { type Command, command, placeholder } from '../../../model/command.ts';
import type { Cause, Diagnosis } from '../../../model/troubles.ts';
import { PRODUCTS } from '../../../products/index.ts';
import { readLogLines } from './read-lines.ts';
import { isAboutTls, LogScan, plainLine, rank, type Sighting } from './scan.ts';
import { FAILED_STARTS, SYSTEM_ERRORS } from '../../../model/system-messages.ts';

/** The result of `doctor --log`. */
export interface LogReport {
  /** Null if the lines fit several products. */
  readonly kind: string | null;
  /** Set if the lines show that a fork of that product has written them, such as `openbao`. */
  readonly fork?: string;
  readonly lines: number;
  readonly diagnosis: Diagnosis | null;
  /** The known messages, the most telling first. */
  readonly messages: readonly (Omit<Sighting, 'message'> & { message: string; causes: readonly string[] })[];
}

/** Explains a log without any access to its cluster. */
export async function explainLog(file: string, kind: ClusterKind | undefined): Promise<[LogReport, Command[]]> {
  const readers = await Promise.all(
    PRODUCTS.filter(({ name, health }) => (kind === undefined ? health.loadLogRules !== null : name === kind)).map(
      async ({ name, health }) => {
        const rules = (await health.loadLogRules?.()) ?? null;
        return { name, rules, scan: new LogScan(rules), signs: 0 };
      },
    ),
  );
  let lines = 0;
  const forks = new Map<string, string>();
  await readLogLines(file, (raw) => {
    const line = plainLine(raw);
    lines += 1;
    for (const reader of readers) {
      reader.scan.add(line);
      if (reader.rules?.signature.test(line) === true) reader.signs += 1;
      if (reader.rules?.fork?.signature.test(line) === true) forks.set(reader.name, reader.rules.fork.name);
    }
  });
  if (lines === 0)
    throw new UsageError(
      'the log is empty',
      'Most servers log to stderr. For a pod that has restarted, use kubectl logs --previous',
    );

  const fits: Fit[] = readers.map(({ name, signs, scan: { sightings } }) => ({ name, signs, sightings }));
  const [best, second] = fits.sort(compareFits) as [Fit, ...Fit[]];
  const first = best.sightings.find(
    ({ message: { weight, causes }, isPast }) => !isPast || (weight === 'fault' && !isAboutTls(causes[0])),
  );
  const isClear = second === undefined || compareFits(best, second) < 0;
  const fork = isClear ? forks.get(best.name) : undefined;
  const report: LogReport = {
    kind: isClear ? best.name : null,
    ...(fork !== undefined && { fork }),
    lines,
    diagnosis: first === undefined ? null : diagnoseFrom(first),
    messages: best.sightings.map(({ message, ...last }) => ({
      message: message.text,
      causes: message.causes.map(({ id }) => id),
      ...last,
    })),
  };
  return [report, [nextAfter(first)]];
}

const OF_SYSTEM = new Set([...SYSTEM_ERRORS, ...FAILED_STARTS]);

interface Fit {
  readonly name: string;
  readonly signs: number;
  readonly sightings: readonly Sighting[];
}

/** A single line may name another product than the one that wrote it, so a table that knows a message comes first. */
function compareFits(a: Fit, b: Fit): number {
  const bestRank = ({ sightings: [first] }: Fit): number => (first === undefined ? 0 : rank(first));
  const knows = ({ sightings }: Fit): number => Number(sightings.some(({ message }) => !OF_SYSTEM.has(message)));
  return knows(b) - knows(a) || b.signs - a.signs || bestRank(a) - bestRank(b);
}

export function describeAlternative({ summary, check }: Cause): string {
  return `Another possible cause: ${summary}. ${check}.`;
}

function diagnoseFrom({ message, line, lineNumber, isPast }: Sighting): Diagnosis {
  const [cause, ...others] = message.causes;
  return {
    cause: cause.id,
    summary: cause.summary,
    servers: [],
    evidence: [`line ${lineNumber}: ${line}`],
    repair: cause.repair,
    unconfirmed: [
      ...(isPast ? ['A later line shows a server with a leader, so this may be over.'] : []),
      `Only the log was read. With --host or --statefulset, doctor examines the servers. This would confirm the cause: ${cause.check}.`,
      ...others.map(describeAlternative),
    ],
  };
}

/** `recover run` examines the hosts before it proposes anything. Other repairs need paths and names that a log lacks. */
function nextAfter(first: Sighting | undefined): Command {
  const isRecovery = first?.message.causes.every(({ returns }) => returns === 'recover' || returns === 'replace');
  return command(isRecovery === true ? 'recover run' : 'doctor', [], { host: placeholder('hosts') });
}
