// What the scripts of a container image do before they start the server. A stopped container shows nothing else.

export interface ServerImage {
  /** The programs that name such an image. */
  readonly programs: readonly string[];
  /** Set for the image of another maker. The others apply to any container of their programs. */
  readonly starter?: ImageStarter;
  describeStart(entry: EntryPoint): ImageStart;
  /** Set if its scripts may delete the data directory. `variable` shows them in a container whose starter is not known. */
  readonly deletesData?: { readonly variable: string };
}

/** The scripts of an image whose command does not name the program. */
export interface ImageStarter {
  /** Matches the name of the image. It counts only where the command is left to the image, and is not shown. */
  readonly image: RegExp;
  readonly entryPoint: string;
  /** The script that starts the server, and the words that it puts before its own arguments. */
  readonly script: string;
  readonly words: readonly string[];
}

export interface EntryPoint {
  readonly environment: ReadonlyMap<string, string>;
  /** Whether the scripts put the command together. Otherwise the container's command names the program itself. */
  readonly buildsCommand: boolean;
  /** The path of the entry point. */
  readonly file: string;
  /** Null if the file is missing, or cannot be read. */
  readFile(file: string): string | null;
}

/** A value is null if it is not known. */
export interface ImageStart {
  /** They come before those of the command. `variable` names what an unknown value depends on. */
  readonly flags: readonly { readonly name: string; readonly value: string | null; readonly variable?: string }[];
  /** The variables that the scripts set for the server. */
  readonly variables: Readonly<Record<string, string | null>>;
  /** The texts of the files that they write at each start, by their paths. */
  readonly files: Readonly<Record<string, string>>;
  /** The server reads it before the files that its command names. */
  readonly configDirectory: string | null;
  /** What else may set the server's addresses, and could not be worked out. */
  readonly unread: readonly string[];
  /** The `user[:group]` that runs the server if the container starts as root. Null if that is root. */
  readonly user: string | null;
}

export const NOTHING_ADDED: ImageStart = {
  flags: [],
  variables: {},
  files: {},
  configDirectory: null,
  unread: [],
  user: null,
};

/**
 * The value that a script gives a variable. Older scripts overwrite what newer ones keep.
 * @returns Null if the script cannot be read, or is another one.
 */
export function valueInScript(entry: EntryPoint, name: string, usual: string, file = entry.file): string | null {
  const given = entry.environment.get(name) || usual;
  if (given === usual) return usual;
  const script = entry.readFile(file) ?? '';
  if (!script.includes(name)) return null;
  const isKept = new RegExp(`-z "?\\$\\{?${name}\\b|\\$\\{${name}:?[-=]`).test(script) || !script.includes(`${name}=`);
  return isKept ? given : usual;
}

/** The starter of Bitnami's image of a program, under any of the names that the image has had. */
export function bitnamiStarter(program: string, ...words: readonly string[]): ImageStarter {
  const scripts = `/opt/bitnami/scripts/${program}`;
  return {
    image: new RegExp(`(?:^|/)bitnami\\w*/${program}(?:[:@]|$)`),
    entryPoint: `${scripts}/entrypoint.sh`,
    script: `${scripts}/run.sh`,
    words: [program, ...words],
  };
}
