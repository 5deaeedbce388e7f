// Rewrites the operator's own arguments and flags for one command.
import fs from 'node:fs';
import { type CommandId, placeholder, type ToolCommand, unquoted, type Word } from '../../engine/model/command.ts';
import { parsePeriod } from '../../engine/model/retention-period.ts';
import { looksLikeSecret } from '../../engine/model/secrets.ts';
import { shellQuote } from '../../engine/model/shell-quote.ts';
import { orElse } from '../../engine/system/or-else.ts';
import { splitCommas } from '../flags/common.ts';
import { withoutSecrets } from '../frame/hide-secrets.ts';
import { type Definition, type FlagDefinition, ownFlag, readValues } from '../frame/typed-values.ts';
import { nameOf } from './find-meaning.ts';
import { FLAG_HABITS, type FlagHabit, MAIN_VALUES, STRAY_WORDS, type WordForm } from './table.ts';
import { similarName, splitLine, type Typed, type TypedFlag } from './typed-line.ts';

export interface Correction {
  /** Null if something that was typed has no place in it. Without that, the command could do something else. */
  readonly command: ToolCommand | null;
  /** The flags that stand in place of something that was typed. */
  readonly meant: readonly string[];
  /** What else was changed and why, as sentences. */
  readonly notes: readonly string[];
  /** Other commands that the notes refer to. */
  readonly see: readonly ToolCommand[];
}

/** Flags whose values are separated by commas. */
const LISTS = ['host', 'container', 'endpoint'];
const NAMING_CLUSTER = [...LISTS, 'statefulset', 'profile', 'lab'];

/** @param way The command, with the arguments and flags that it gets unless the operator has given others. */
export function correct(way: ToolCommand, rest: readonly string[], commands: readonly Definition[]): Correction {
  const definition = commands.find((each) => nameOf(each) === way.id);
  if (definition === undefined) return { command: way, meant: [], notes: [], see: [] };
  const draft = new Draft(way, definition);
  draft.read(rest);
  const other = draft.findOtherCommand();
  if (other === undefined) return draft.finish();
  const corrected = correct({ id: other, args: [], flags: {} }, rest, commands);
  return { ...corrected, notes: [`${other} examines that`, ...corrected.notes] };
}

/** An argument, and the flag with a list of values that it directly follows. */
interface Argument {
  readonly text: string;
  readonly list?: string | undefined;
}

class Draft {
  private readonly flags = new Map<string, Word[] | true>();
  private readonly meant: string[] = [];
  private readonly notes: string[] = [];
  private readonly see: ToolCommand[] = [];
  private args: Argument[] = [];
  private namespace: string | undefined;
  private wantsPreview = false;
  private isComplete = true;

  constructor(
    private readonly way: ToolCommand,
    private readonly definition: Definition,
  ) {}

  read(words: readonly string[]): void {
    let list: string | undefined;
    const line = splitLine(words, (name, next) => this.takesValue(name, next));
    for (let typed = line.shift(); typed !== undefined; typed = line.shift()) {
      if (typed.kind === 'word') this.args.push({ text: typed.text, list });
      else {
        const name = this.addFlag(typed, line);
        list = LISTS.find((each) => each === name);
      }
    }
  }

  /** `doctor` is asked about snapshots and data directories too. */
  findOtherCommand(): CommandId | undefined {
    const [first] = this.args;
    const isPlain = this.way.id === 'doctor' && Object.keys(this.way.flags).length === 0;
    if (!isPlain || first === undefined || first.list !== undefined) return undefined;
    return STRAY_WORDS[this.formOf(first.text)].fromDoctor;
  }

  finish(): Correction {
    this.joinLists();
    const strays = this.takeStrays();
    for (const { text } of strays) this.placeStray(text, strays.length);
    this.addNamespace();
    if (this.wantsPreview) for (const name of ['execute', 'confirm']) this.flags.delete(name);
    // A log is explained without its cluster.
    if ((this.flags.has('log') || 'log' in this.way.flags) && this.isClusterNamed) this.isComplete = false;
    const excluded = this.definitionsGiven.flatMap(({ exclusive = [] }) => exclusive);
    if (excluded.some((name) => this.flags.has(name))) this.isComplete = false;
    const isShown = this.isComplete && !this.args.some(({ text }) => looksLikeSecret(text));
    return { command: isShown ? this.build() : null, meant: this.meant, notes: this.notes, see: this.see };
  }

  private get id(): CommandId {
    return nameOf(this.definition);
  }

  private get isClusterNamed(): boolean {
    return NAMING_CLUSTER.some((name) => this.flags.has(name));
  }

  private get definitionsGiven(): FlagDefinition[] {
    return [...this.flags.keys()].flatMap((name) => this.definition.flags[name] ?? []);
  }

  private has(name: string): boolean {
    return Object.hasOwn(this.definition.flags, name);
  }

  /** The command's own flag comes first, then the table, and then a similar spelling of either. */
  private resolve(name: string, value: string | undefined): FlagDefinition | FlagHabit | undefined {
    const habits = FLAG_HABITS.filter(
      (habit) =>
        habit.on?.includes(this.id) !== false &&
        habit.value?.test(value ?? '') !== false &&
        habit.to?.some((each) => this.has(each)) !== false,
    );
    const find = (spelling = '') =>
      ownFlag(this.definition, spelling) ?? habits.find(({ names }) => names.includes(spelling));
    const known = [...Object.keys(this.definition.flags), ...habits.flatMap(({ names }) => names)];
    const isOfTable = FLAG_HABITS.some(({ names }) => names.includes(name));
    return find(name) ?? (isOfTable ? undefined : find(similarName(name, known)));
  }

  private takesValue(name: string, next: string): boolean {
    const found = this.resolve(name, next);
    return found !== undefined && ('names' in found ? found.isSwitch !== true : found.type === 'option');
  }

  /** Returns the name of the flag that it has become. The words that continue its value are taken from `rest`. */
  private addFlag(typed: TypedFlag, rest: Typed[]): string | undefined {
    const found = this.resolve(typed.name, typed.value);
    if (found === undefined) {
      this.isComplete = false;
      return undefined;
    }
    const spelled = 'names' in found ? this.follow(found, typed) : found.name;
    if (spelled === undefined) return undefined;
    // No other flag takes a bucket.
    const name = typed.value?.startsWith('s3://') === true && this.has('repo') ? 'repo' : spelled;
    const isRight = ownFlag(this.definition, typed.name) !== undefined && /^(?:--..|-.$)/.test(typed.spelling);
    if (!isRight) this.meant.push(name);
    const flag = this.definition.flags[name];
    if (flag === undefined || typed.value === undefined) this.set(name, typed.value);
    else {
      const following = rest.map((each) => (each.kind === 'word' ? each.text : '--'));
      const { values, count } = readValues([typed.value, ...following], flag, this.definition);
      for (const value of values) this.set(name, value);
      rest.splice(0, count - 1);
    }
    return name;
  }

  /** Returns the name of a flag if the habit is only another name for it. */
  private follow({ action, to, note, see }: FlagHabit, { spelling, value }: TypedFlag): string | undefined {
    const name = to?.find((each) => this.has(each));
    if (note !== undefined) this.notes.push(note);
    if (see !== undefined) this.see.push(see);
    if (action === undefined) return name;
    if (action === 'argument' && value !== undefined) {
      this.args.push({ text: value });
      this.notes.push(`Give the value of ${spelling} as an argument`);
    }
    if (action === 'drop' && note === undefined) this.notes.push(`${spelling} is not needed`);
    if (action === 'secret' && name !== undefined) this.flags.set(name, [placeholder('file')]);
    if (action === 'namespace') this.namespace = value;
    if (action === 'preview') this.wantsPreview = true;
    if (action === 'stop') this.isComplete = false;
    return undefined;
  }

  private set(name: string, value: string | undefined): void {
    const flag = this.definition.flags[name];
    if (flag?.type !== 'option') {
      if (value === undefined || value === 'true') this.flags.set(name, true);
      else this.isComplete = false;
      return;
    }
    if (value?.split(',').some((each) => flag.options?.includes(each) === false) === true) this.isComplete = false;
    const isUsable = value !== undefined && (name !== 'keep-within' || this.isPeriod(value));
    const shown = !isUsable ? undefined : withoutSecrets([`--${name}`, value])[1];
    const earlier = this.flags.get(name);
    const before = flag.multiple === true && Array.isArray(earlier) ? earlier : [];
    this.flags.set(name, [...before, shown ?? placeholder('value')]);
  }

  private isPeriod(text: string): boolean {
    if (orElse(() => parsePeriod(text), null) !== null) return true;
    this.notes.push('A period has the units min, h, d, w, mo and y');
    return false;
  }

  private get room(): number {
    return this.definition.strict === false ? Infinity : Object.keys(this.definition.args).length;
  }

  /** `--host a b c`. If the command takes arguments, nothing shows where the list ends. */
  private joinLists(): void {
    if (this.args.length <= this.room) return;
    this.args = this.args.filter(({ text, list }) => {
      if (list === undefined || looksLikeSecret(text)) return true;
      this.notes.push(`Separate the values of --${list} with commas`);
      if (this.room === 0) this.set(list, text);
      else this.isComplete = false;
      return false;
    });
  }

  /** The words that cannot be arguments, because there are too many or because only a flag takes them. */
  private takeStrays(): Argument[] {
    const isOfFlag = ({ text }: Argument): boolean => {
      const form = this.formOf(text);
      if (form === 'bucket') return this.has('repo');
      if (form === 'snapshot') return 'repo' in this.way.flags;
      return (form === 'version' || form === 'product') && 'to' in this.way.flags;
    };
    const fixed = this.way.args.filter((arg) => typeof arg === 'string').length;
    const kept = this.args.filter((each) => !isOfFlag(each)).slice(0, this.room - fixed);
    const strays = this.args.filter((each) => !kept.includes(each));
    this.args = kept;
    return strays;
  }

  private placeStray(text: string, count: number): void {
    const form = this.formOf(text);
    const name = looksLikeSecret(text) ? undefined : this.findFlagFor(form, count);
    if (name === undefined) {
      this.isComplete = false;
      return;
    }
    const value = name === 'cluster-kind' ? text.toLowerCase() : text;
    this.set(name, name === 'statefulset' ? toStatefulSet(value) : value);
    this.meant.push(name);
    if (name === 'host') this.notes.push('For containers use --container, and for Kubernetes --statefulset');
  }

  private findFlagFor(form: WordForm, count: number): string | undefined {
    const isOfKubernetes = this.namespace !== undefined || 'statefulset' in this.way.flags;
    const isWorkload = isOfKubernetes && (form === 'name' || form === 'product');
    const main = ['bucket', 'product', 'workload'].includes(form) ? undefined : MAIN_VALUES[this.id];
    const candidates = isWorkload ? ['statefulset'] : [main ?? [], STRAY_WORDS[form].flags].flat();
    // A name beside a cluster that is already named is more likely a member, which this command does not take.
    const isFree = (name: string): boolean =>
      LISTS.includes(name) ? !this.isClusterNamed || (count > 1 && this.flags.has(name)) : !this.flags.has(name);
    return candidates.find((name) => this.has(name) && isFree(name));
  }

  private formOf(text: string): WordForm {
    const kinds = this.definition.flags['cluster-kind'];
    const stat = orElse(() => fs.statSync(text), null);
    if (text.startsWith('s3://')) return 'bucket';
    if (kinds?.type === 'option' && kinds.options?.includes(text.toLowerCase()) === true) return 'product';
    if (stat?.isDirectory() === true) return 'directory';
    if (/\.(?:db|snap|snapshot)$/.test(text)) return 'snapshot';
    if (stat !== null || text === '-' || /\.(?:log|txt|json|out|gz|ya?ml)$/.test(text)) return 'file';
    if (/^\d+$/.test(text)) return 'number';
    if (/^v?\d+\.\d+(?:\.\d+)?$/.test(text)) return 'version';
    if (/^https?:\/\/|:\d+$/.test(text)) return 'endpoint';
    if (/^[\w-]+(?:\.apps)?\/[\w-]+$/.test(text)) return 'workload';
    return text.includes('/') ? 'directory' : 'name';
  }

  private addNamespace(): void {
    if (this.namespace === undefined) return;
    const given = this.flags.get('statefulset');
    const [name] = Array.isArray(given) ? given : [];
    // With another way to the cluster, it is a namespace of Vault, Consul or Nomad.
    if (name === undefined && this.isClusterNamed) {
      this.notes.push("The product's own namespace comes from its variable, such as VAULT_NAMESPACE");
      this.isComplete = false;
    }
    const whole =
      typeof name === 'string'
        ? `${this.namespace}/${name.replace(/^.*\//, '')}`
        : unquoted(`${shellQuote(this.namespace)}/<name>`);
    this.flags.set('statefulset', [whole]);
  }

  private build(): ToolCommand {
    const flags: Record<string, ToolCommand['flags'][string]> = { ...this.way.flags };
    // A repository takes the place of a file.
    const hasRepository = this.flags.has('repo');
    if (hasRepository) for (const name of ['output', 'snapshot', 'source']) delete flags[name];
    for (const [name, values] of this.flags) {
      const isList = LISTS.includes(name) && values !== true && values.every((each) => typeof each === 'string');
      flags[name] = isList ? splitCommas(values).join(',') : values;
    }
    for (const flag of Object.values(this.definition.flags))
      if (flag.required === true) flags[flag.name] ??= describeValue(flag);
    for (const needed of this.definitionsGiven.flatMap(({ dependsOn = [] }) => dependsOn))
      flags[needed] ??= this.definition.flags[needed]?.type === 'boolean' || placeholder(needed);
    const typed = withoutSecrets(this.args.map(({ text }) => text));
    if (typed.some((word) => /^-./.test(word))) return { id: this.id, args: [], flags, data: typed };
    const fixed = this.way.args.filter((arg) => typeof arg === 'string');
    const given = [...fixed, ...typed];
    const missing = Object.values(this.definition.args).map(({ name, required }, at) => {
      const usual = hasRepository ? undefined : this.way.args[at];
      return usual ?? (required === true ? placeholder(name) : undefined);
    });
    return { id: this.id, args: [...given, ...missing.slice(given.length)], flags };
  }
}

/** From `sts/vault`, or from the pod `vault-0`. */
function toStatefulSet(word: string): string {
  const name = word.replace(/^(?:sts|statefulsets?)(?:\.apps)?\//, '');
  return name === word ? word.replace(/^(?:pods?\/)?([^/]+)-\d+$/, '$1') : name;
}

function describeValue(flag: FlagDefinition): Word {
  const help = flag.type === 'option' ? flag.helpValue : undefined;
  return typeof help === 'string' ? unquoted(help.replace('[host:]', '')) : placeholder(flag.name);
}
