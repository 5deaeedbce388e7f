import { EXIT, type ExitCode, exitName, strongestExit } from '../../engine/errors.ts';
import { type Answer, formatNext, type LiveAnswer } from './answer.ts';
import {
  type Envelope,
  type ErrorBody,
  envelopeEnd,
  envelopeHead,
  errorEnvelope,
  type Run,
  type Failure,
  toFailure,
} from './failure.ts';
import { escapeControl, escapeLine } from './escape.ts';
import { holdsLazy, jsonPieces, toJson, toYaml } from './serialize.ts';
import type { OutputOptions } from './output-options.ts';
import { ClosedPipe, Output, terminalWidth, writeAll, writeError } from './output.ts';
import type { Style } from '../render/style.ts';
import { displayWidth, wrapAfter } from '../render/text.ts';
import { PROGRAM } from '../../engine/model/command.ts';

const SHOWN_NEXT = 3;
const FULL_WIDTH = 100;
/** Refusals that can never be overridden, because two programs would use the same files. */
const NEVER_LIFTED: readonly string[] = ['process-running', 'apply-running', 'others-alive'];

/** The exit code of an answer. Call it after the lazy parts have been read, because they may add findings. */
export function exitCodeFor(answer: Answer<unknown>): ExitCode {
  const codes: ExitCode[] = [...(answer.exits ?? [])];
  if (answer.findingsDecide !== false && answer.findings?.some((finding) => finding.severity === 'error') === true)
    codes.push(EXIT.findings);
  return strongestExit(codes);
}

/** Prints an answer and returns the exit code. */
export async function present<T>(answer: Answer<T>, run: Run, manner: OutputOptions): Promise<ExitCode> {
  const output = new Output();
  let failure: Failure | undefined;
  try {
    failure = await print(answer, run, manner, output);
    output.flush();
  } catch (error) {
    // The reader closed the pipe. Exit silently, with the code for what has been read so far.
    if (error instanceof ClosedPipe) return exitCodeFor(answer);
    throw error;
  }
  const exit = failure ? strongestExit([failure.exit, exitCodeFor(answer)]) : exitCodeFor(answer);
  if (failure) showFailure(failure, manner);
  const steps = manner.format === 'table' ? answer.nextSteps : undefined;
  if (!manner.quiet) writeError(closing(steps ?? formatNext(answer.next), exit, manner));
  return exit;
}

async function print<T>(
  answer: Answer<T>,
  run: Run,
  manner: OutputOptions,
  output: Output,
): Promise<Failure | undefined> {
  let failure: Failure | undefined;
  const onError = (error: unknown): void => {
    if (error instanceof ClosedPipe) throw error;
    failure = toFailure(error, run.command);
  };
  const envelope = (): Envelope<T> => ({
    ...envelopeHead(run),
    ...envelopeEnd(run, exitCodeFor(answer)),
    data: answer.data,
    findings: answer.findings ?? [],
    next: formatNext(answer.next),
  });
  if (answer.live !== undefined) return printLive(answer.live, run, manner);
  switch (manner.format) {
    case 'json':
      for (const piece of holdsLazy(answer.data)
        ? lazyDocument(answer, run, onError, () => failure)
        : [toJson(envelope(), 2)])
        output.write(piece);
      output.write('\n');
      break;
    case 'ndjson':
      for (const row of answer.rows?.() ?? [envelope()]) output.write(`${toJson(row)}\n`);
      break;
    case 'yaml':
      if (answer.yaml === undefined) output.write(await toYaml(envelope()));
      else for (const line of answer.yaml()) output.write(`${line}\n`);
      break;
    case 'md':
      for (const line of answer.markdown?.() ?? markdown(answer, run, manner)) output.write(`${line}\n`);
      break;
    default:
      for (const line of answer.screen(manner.style)) output.write(`${escapeLine(line, manner.colour)}\n`);
  }
  return failure;
}

/** Writes each row or frame immediately, because someone is waiting for it. An error becomes the last row. */
async function printLive(live: LiveAnswer, run: Run, manner: OutputOptions): Promise<Failure | undefined> {
  const isScreen = manner.format === 'table' && manner.style.terminal;
  try {
    if (isScreen) await printFrames(live, manner);
    else for await (const row of live.rows()) writeAll(1, `${toJson(row)}\n`);
    return undefined;
  } catch (error) {
    if (error instanceof ClosedPipe) throw error;
    const failure = toFailure(error, run.command);
    if (!isScreen) writeAll(1, `${toJson({ error: failure.body })}\n`);
    return failure;
  }
}

async function printFrames(live: LiveAnswer, manner: OutputOptions): Promise<void> {
  let shown = 0;
  let width = terminalWidth();
  // Read for each frame: people resize their terminal while they watch.
  const style: Style = {
    ...manner.style,
    get width() {
      return terminalWidth();
    },
  };
  for await (const frame of live.frames(style)) {
    // After a resize the terminal has rewrapped the last frame, so its number of lines is unknown.
    const over = width === terminalWidth() ? `\r\u001b[${shown}A\u001b[J` : '\u001b[H\u001b[2J';
    const back = live.mode === 'redraw' && shown > 0 ? over : '';
    writeAll(1, back + frame.map((line) => `${escapeLine(line, manner.colour)}\n`).join(''));
    [shown, width] = [frame.length, terminalWidth()];
  }
}

/** The envelope of a streamed answer: the data first, then the fields that are known only at the end. */
function* lazyDocument(
  answer: Answer<unknown>,
  run: Run,
  onError: (error: unknown) => void,
  failed: () => Failure | undefined,
): Generator<string> {
  const opening = toJson(envelopeHead(run), 2).slice(0, -2);
  yield `${opening},\n  "data": `;
  yield* jsonPieces(answer.data, onError, 1);
  const failure = failed();
  const exit = failure ? strongestExit([failure.exit, exitCodeFor(answer)]) : exitCodeFor(answer);
  const rest: Partial<Envelope<never>> & { error?: ErrorBody } = {
    findings: answer.findings ?? [],
    next: formatNext(answer.next),
    ...envelopeEnd(run, exit),
  };
  if (failure) rest.error = failure.body;
  yield `,${toJson(rest, 2).slice(1)}`;
}

function* markdown(answer: Answer<unknown>, run: Run, manner: OutputOptions): Generator<string> {
  yield `## ${PROGRAM} ${run.command}`;
  yield '';
  yield '```text';
  for (const line of answer.screen(manner.style)) yield escapeLine(line, 'plain').replaceAll('```', "'''");
  yield '```';
  const { findings = [] } = answer;
  if (findings.length > 0) {
    const cell = (value: string | number | null): string =>
      value === null ? '-' : escapeControl(String(value)).replaceAll('|', '\\|');
    yield '';
    yield '| severity | rule | member | file | byte | message |';
    yield '|---|---|---|---|---|---|';
    for (const finding of findings)
      yield `| ${[finding.severity, finding.rule, finding.member, finding.file, finding.byteOffset, finding.message].map(cell).join(' | ')} |`;
  }
  yield '';
  yield `Exit ${exitCodeFor(answer)}, ${exitName(exitCodeFor(answer))}.`;
}

/** The last lines of the output: the next commands, and the exit code unless it is 0. */
export function closing(
  next: readonly string[],
  exit: ExitCode,
  manner: Pick<OutputOptions, 'errorStyle' | 'errorColour'>,
  rule?: string,
): string {
  const isFinal = rule !== undefined && NEVER_LIFTED.includes(rule);
  const code = exit === EXIT.ok ? '' : `exit ${exit}, ${exitName(exit)}${isFinal ? ', cannot be overridden' : ''}`;
  const lines = next
    .slice(0, SHOWN_NEXT)
    .map((command, at) => `${at === 0 ? 'Next: ' : '      '}${manner.errorStyle.command(escapeControl(command))}`);
  if (code !== '') {
    const last = lines.pop() ?? '';
    const { terminal, width } = manner.errorStyle;
    const room = (terminal ? Math.min(width, FULL_WIDTH) : FULL_WIDTH) - displayWidth(last) - code.length;
    if (last !== '' && room < 2) lines.push(last, code);
    else lines.push(last === '' ? code : `${last}${' '.repeat(room)}${code}`);
  }
  return lines.map((line) => `${escapeLine(line, manner.errorColour)}\n`).join('');
}

/** Prints an error and its hint on stderr. Lines are wrapped only on a terminal. */
export function showFailure(failure: Failure, { errorStyle, errorColour, verbose }: OutputOptions): void {
  const { body, exit, stack } = failure;
  const { terminal, width, bad, dim } = errorStyle;
  const fit = (head: string, text: string): string[] =>
    wrapAfter(head, escapeControl(text), terminal ? width : Number.POSITIVE_INFINITY);
  const [message = body.message, ...listed] = failure.lines ?? [];
  const lines = [
    ...fit(`${bad(exit === EXIT.refused ? 'REFUSED' : 'ERROR')}  `, message),
    ...listed.flatMap((line) => fit(' '.repeat(4 + line.length - line.trimStart().length), line.trimStart())),
    ...(body.hint === '' ? [] : body.hint.split('\n').flatMap((line) => fit('  ', line).map(dim))),
    ...(verbose ? (stack?.split('\n') ?? []) : []),
  ];
  writeError(lines.map((line) => `${escapeLine(line, errorColour)}\n`).join(''));
}

/**
 * Prints a failure on stderr, and also its envelope on stdout if the format has one. Returns the exit code.
 */
export async function presentFailure(failure: Failure, run: Run, manner: OutputOptions): Promise<ExitCode> {
  if (manner.format === 'json' || manner.format === 'ndjson' || manner.format === 'yaml') {
    const { data = null, next } = failure;
    const envelope = { ...errorEnvelope(run, failure.exit, failure.body), data, next };
    const output = new Output();
    try {
      if (manner.format === 'yaml') output.write(await toYaml(envelope));
      else output.write(`${toJson(envelope, manner.format === 'json' ? 2 : undefined)}\n`);
      output.flush();
    } catch (error) {
      if (!(error instanceof ClosedPipe)) throw error;
    }
  }
  showFailure(failure, manner);
  if (!manner.quiet) writeError(closing(failure.next, failure.exit, manner, failure.body.rule));
  return failure.exit;
}
