import { shellQuote } from './shell-quote.ts';

/** Something that the operator does by hand, and the shell command for it where there is one. */
export interface ManualStep {
  text: string;
  command?: string;
}

/** How to take a former member of a product out of service, and let its host join again. */
export interface HostAdvice {
  /** Completes "Keep it from starting: ...". */
  readonly stop: string;
  /** Where packages put the data directory. */
  readonly usualDirectory: string | null;
  /** The member's part of that directory; null for all of it. Certificates and jobs beside it stay in place. */
  readonly parts: readonly string[] | null;
  /** The instruction for a log in a directory of its own, if the product supports that. */
  readonly separateLog?: string;
  /** The settings to change before the server is started without data, and why. */
  readonly join: string;
}

export const GENERAL_HOST_ADVICE: HostAdvice = {
  stop: 'stop and disable its unit, or whatever else starts it',
  usualDirectory: null,
  parts: null,
  join: 'turn off its bootstrap setting. With it, a server without data founds a new, empty cluster',
};

/** One sentence for a plan or a finding. It tells the operator to stop the supervisor first, and to keep the data. */
export function retireWords({ stop }: HostAdvice, name: string): string {
  return `Keep ${name} from starting (${stop}), then set its data aside`;
}

/** What has to change before a server of this product is started without data. */
export function joinCaution({ join }: HostAdvice): string {
  return `Before it starts again, ${join}`;
}

/**
 * A shell command that moves the contents of a data directory to `<directory>.<suffix>`, and fails if that exists.
 * @param directory Quoted for a shell.
 * @param parts The names to move; null: all.
 */
export function setAsideCommand(directory: string, suffix: string, parts: readonly string[] | null = null): string {
  // The suffix goes inside a closing double quote, so that the result reads as one path.
  const extended = (tail: string): string => directory.replace(/"?$/, (quote) => tail + quote);
  const aside = extended(`.${suffix}`);
  const move =
    parts === null
      ? `find ${extended('/')} -mindepth 1 -maxdepth 1 ! -name lost+found -exec mv -t ${aside} {} +`
      : `mv ${parts.map((part) => extended(`/${part}`)).join(' ')} ${aside}`;
  return `mkdir -m 700 ${aside} && ${move}`;
}

/**
 * What to do on the host of each former member, in order. The data directory stays, with its owner and mode, so the
 * steps also work on a mount point.
 * @param suffix Ends the name of the directory that receives the data.
 * @param directory The likely data directory there; null: the usual one of the product.
 */
export function retireSteps(advice: HostAdvice, suffix: string, directory: string | null = null): ManualStep[] {
  const { stop, usualDirectory, parts, separateLog } = advice;
  const guess = directory ?? usualDirectory;
  const logCommand = `WAL='<its WAL directory>'; ${setAsideCommand('"$WAL"', suffix)}`;
  return [
    { text: `Keep the server from starting: ${stop}.` },
    {
      text:
        'When it has stopped, set its data aside as root, and keep it until the cluster is healthy again. ' +
        (guess === null ? 'Fill in its data directory:' : 'The directory is a guess, so check it:'),
      command: `DIR=${shellQuote(guess ?? '<its data directory>')}; ${setAsideCommand('"$DIR"', suffix, parts)}`,
    },
    ...(separateLog === undefined ? [] : [{ text: separateLog, command: logCommand }]),
    { text: `${joinCaution(advice)}.` },
  ];
}
