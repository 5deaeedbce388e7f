// A Go program names its fatal error in one line, and may then print thousands of lines of stacks.

/** How far back a log is read, in lines, for as long as only stacks are found. */
const DEPTHS = [4000, 64_000];
/** The head of a goroutine, a call, and the place of a call, also behind the prefix of a logger. */
const OF_TRACE =
  /goroutine \d+ .*\]:$|\.(?:go|s):\d+(?: \+0x[\da-f]+)?(?: fp=.*)?$|[\w)\]]\([^\s(]*(?:, [^\s(]*)*\)$|(?:^| )created by \S|^\s*$/;
const GOROUTINE = /goroutine \d+ .*\]:$|\.go:\d+ \+0x/;
/** A shorter tail is read to see whether there is a log. */
const FEWEST_LINES = 10;

/**
 * Returns the end of a log. If that lies in a stack trace, it returns the lines above the trace too.
 * @param read With a depth, it reads that many lines, and should leave out most of each trace where the log is.
 */
export async function readAboveTraces(
  lines: number,
  read: (depth: number | null) => Promise<string | null>,
): Promise<string | null> {
  let log = await read(null);
  if (log === null || lines < FEWEST_LINES || !isMostlyTrace(splitLines(log), lines)) return log;
  for (const depth of DEPTHS) {
    log = (await read(depth)) ?? log;
    if (hasLinesAboveTrace(splitLines(log))) break;
  }
  return log;
}

/** The two numbers that `last_lines` in `sites/shell/log-tail.sh` takes. */
export function tailArguments(lines: number, depth: number | null): [string, string] {
  return [String(lines), String(depth ?? '')];
}

function splitLines(log: string): string[] {
  // Only the end of a line shows whether it belongs to a trace.
  return log.split('\n').map((line) => line.trimEnd().slice(-300));
}

function isMostlyTrace(all: readonly string[], wanted: number): boolean {
  return all.some((line) => GOROUTINE.test(line)) && all.filter((line) => OF_TRACE.test(line)).length > wanted / 4;
}

function hasLinesAboveTrace(all: readonly string[]): boolean {
  const last = all.findLastIndex((line) => GOROUTINE.test(line));
  return last === -1 || all.slice(0, last).some((line) => /(?:^| )(?:panic|fatal error|SIG[A-Z]+): /.test(line));
}
