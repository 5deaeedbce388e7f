import { printable } from '../../model/control-characters.ts';
import { isRecord } from '../../model/is-record.ts';
import { orElse } from '../../system/or-else.ts';

const MAX_REASON = 500;
/** The value of a token or a password, a token of Vault, and the password in a URL. */
const SECRET =
  /(?<=(?:token|password|secret)\\?"?[=:] ?\\?"?)[^\s"&\\]{8,}|\bhv[sbr]\.[\w-]{8,}|(?<=:\/\/[^\s/:@]{1,64}:)[^\s/@]+(?=@)/gi;
/** The fields that every line of JSON has, and those that may hold a client's data. */
const FRAMING = /^(?:@.*|msg|message|level|ts|time|caller|logger|stacktrace|request|response)$/;
const FATAL = /\b(?:fatal|panic)\b| [CF] \| |^\s*==> .*(?:error|fail|must|cannot|invalid)/i;
const TROUBLE = /error|fail|refused|cannot|denied|invalid|not found|no such|not defined|conflict|in use/i;
/** systemd's own lines say only that a unit failed, unless it could not even run the program. */
const OF_SYSTEMD =
  /\bsystemd\[\d+\]:|^(?:Start(?:ing|ed) |Stopp(?:ing|ed) |Failed to start |\S+\.service: (?!Failed (?:at step|to )))/;

/** The calls in a stack trace of Go, which may have names such as Panic, and their places. */
const GO_FRAME =
  /^(?:goroutine \d+ .*:|created by \S+(?: in goroutine \d+)?|panic\(.*\)|[\w/.-]+\.[\w.()*[\]-]+\(.*\)|\s*\S+\.(?:go|s):\d+(?: \+0x[\da-f]+)?(?: fp=.*)?)$/;
/** Consul and Nomad indent the records of their start. */
const INDENTED_RECORD = /^[ \t]+(?=\d{4}[-/]\d\d[-/]\d\d[T ]\d\d:|\{"@)/gm;

/** The further lines of an error: the items of a list, hclog's values of several lines, and Vault's API errors. */
const REST_OF_ERROR = /\n\s*(?:\|[\s|]*|(?=\* |URL: |Code: |error=))/g;

/** Whether a line has a message with which its product is known to end. */
export type IsKnownEnd = (line: string) => boolean;

/** Whether these lines say no more than that systemd has started a unit, and how it ended. */
export function areOfSystemd(lines: readonly string[]): boolean {
  return lines.every((line) => line.trim() === '' || OF_SYSTEMD.test(line));
}

/** Picks the record of a log that most likely says why a server ended, and shortens it. */
export function reasonInLog(log: string | null, isKnownEnd: IsKnownEnd = () => false): string | null {
  const all = (log ?? '')
    .replaceAll(INDENTED_RECORD, '')
    .replaceAll(REST_OF_ERROR, ' ')
    .split('\n')
    .filter((line) => line.trim() !== '');
  const lines = all.filter((line) => !OF_SYSTEMD.test(line) && !GO_FRAME.test(line.trimEnd()));
  // A usage text or a stack trace may follow the reason. Their lines are indented.
  const own = lines.filter((line) => !/^\s/.test(line));
  const line =
    findFatal(own) ?? own.findLast((text) => TROUBLE.test(text) || isKnownEnd(text)) ?? lines.at(-1) ?? all.at(-1);
  if (line === undefined) return null;
  const below = line.trimEnd().endsWith(':') ? ` ${(lines[lines.lastIndexOf(line) + 1] ?? '').trim()}` : '';
  return showLogLine(`${withoutFraming(line.trim())}${below}`.replaceAll(': * ', ': '));
}

/** The same, but only a record with which a program ends. */
export function fatalInLog(log: string | null): string | null {
  const isOwn = (line: string): boolean => !/^\s+[^\s=]/.test(line) && !OF_SYSTEMD.test(line) && !GO_FRAME.test(line);
  const lines = (log ?? '').replaceAll(INDENTED_RECORD, '').split('\n');
  return lines.some((line) => isOwn(line) && FATAL.test(line)) ? reasonInLog(log) : null;
}

/** A logger that panics repeats its message without the error, which only the record before that has. */
function findFatal(lines: readonly string[]): string | undefined {
  const fatal = lines.filter((line) => FATAL.test(line));
  const message = /^panic: (.+?)(?: \[recovered.*\])?$/.exec(fatal.at(-1)?.trim() ?? '')?.[1];
  if (message === undefined) return fatal.at(-1);
  return fatal.findLast((line) => !line.startsWith('panic: ') && line.includes(message)) ?? fatal.at(-1);
}

/** Makes a line of a log fit for a sentence. */
export function showLogLine(line: string): string {
  return showLogText(withoutFraming(line.trim()), MAX_REASON);
}

/** Hides secrets. A text that is too long loses its middle, because its error usually comes last. */
export function showLogText(raw: string, maxLength: number): string {
  const text = printable(raw.trim().replace(/\.$/, '').replaceAll(SECRET, '***'));
  return text.length > maxLength ? `${text.slice(0, maxLength / 2)}…${text.slice(-maxLength / 2)}` : text;
}

/** Reduces a line of JSON to its message and its error, or without an error to its message and its details. */
export function withoutFraming(line: string): string {
  const record: unknown = orElse(() => JSON.parse(line.slice(line.indexOf('{'))) as unknown, null);
  if (!isRecord(record)) return line;
  const pick = (...keys: string[]): string[] =>
    keys.map((key) => record[key]).filter((part) => typeof part === 'string');
  const [message, errors] = [pick('msg', 'message', '@message'), pick('error', 'err')];
  const details = Object.entries(record).flatMap(([key, value]) =>
    typeof value === 'string' && !FRAMING.test(key) && message.length > 0 ? `${key}=${value}` : [],
  );
  return (errors.length > 0 ? [...message, ...errors].join(': ') : [...message, ...details].join(' ')) || line;
}
