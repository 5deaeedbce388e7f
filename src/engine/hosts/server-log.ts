import { printable } from '../model/control-characters.ts';
import { isRecord } from '../model/is-record.ts';
import { orElse } from '../system/or-else.ts';

const MAX_REASON = 300;
const FATAL = /\b(?:fatal|panic)\b| [CF] \| |^\s*==> .*(?:error|fail|must|cannot|invalid)/i;
const TROUBLE = /error|fail|refused|cannot|denied|invalid|not found|no such|not defined|conflict|in use/i;
/** systemd's own lines say only that a unit failed, unless it could not even run the program. */
const OF_SYSTEMD =
  /\bsystemd\[\d+\]:|^(?:Start(?:ing|ed) |Stopp(?:ing|ed) |Failed to start |\S+\.service: (?!Failed (?:at step|to )))/;

/** Picks the line of a log that most likely says why a server ended, and shortens it. */
export function reasonInLog(log: string | null): string | null {
  const all = (log ?? '').split('\n').filter((line) => line.trim() !== '');
  const lines = all.filter((line) => !OF_SYSTEMD.test(line));
  // A usage text or a stack trace may follow the reason. Their lines are indented.
  const own = lines.filter((line) => !/^\s/.test(line));
  const line =
    own.findLast((text) => FATAL.test(text)) ??
    own.findLast((text) => TROUBLE.test(text)) ??
    lines.at(-1) ??
    all.at(-1);
  if (line === undefined) return null;
  // Consul announces its errors, and lists them below.
  const below = line.trimEnd().endsWith(':') ? (lines[lines.lastIndexOf(line) + 1] ?? '').replace(/^[\s*]*/, ' ') : '';
  const reason = printable(`${withoutFraming(line.trim())}${below}`.trim().replace(/\.$/, ''));
  return reason.length > MAX_REASON ? `${reason.slice(0, MAX_REASON)}…` : reason;
}

/** Reduces a line of JSON to its message and its error. */
function withoutFraming(line: string): string {
  const record: unknown = orElse(() => JSON.parse(line) as unknown, null);
  if (!isRecord(record)) return line;
  const parts = ['msg', 'message', '@message', 'error'].map((key) => record[key]);
  return parts.filter((part) => typeof part === 'string').join(': ') || line;
}
