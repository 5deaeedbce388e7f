import { RefusedError, UnreachableError, UsageError } from '../../../errors.ts';
import type { Chunks, ListedObject, ListOptions, ObjectStore, Removal } from '../object-store.ts';
import { BucketClient } from './client.ts';
import { loadCredentials, RenewingCredentials } from './credentials.ts';
import { downloadObject } from './download.ts';
import { Failure } from './failure.ts';
import { listObjects } from './listing.ts';
import { Remover } from './removal.ts';
import { readSettings } from './settings.ts';
import { uploadObject } from './upload.ts';

/** A repository in S3-compatible storage. Without credentials, its first call throws a `UsageError`. */
export class S3Store implements ObjectStore {
  readonly isBucket = true;
  private client: BucketClient | undefined;
  private connecting: Promise<BucketClient> | undefined;
  private remover: Remover | undefined;

  constructor(
    readonly location: string,
    private readonly env: NodeJS.ProcessEnv,
  ) {}

  /** Reads the settings at once, and not with the first call. @throws {UsageError} If one is malformed. */
  static async open(location: string, env: NodeJS.ProcessEnv): Promise<S3Store> {
    const store = new S3Store(location, env);
    await store.connect();
    return store;
  }

  async *list(folder: string, after = '', options: ListOptions = {}): AsyncIterable<ListedObject> {
    yield* this.reporting(listObjects(await this.connect(), folder, after, options));
  }

  async get(name: string): Promise<AsyncIterable<Uint8Array> | null> {
    const chunks = await downloadObject(await this.connect(), name).catch((error: unknown) => this.report(error));
    return chunks && this.reporting(chunks);
  }

  async put(name: string, content: Chunks): Promise<void> {
    await uploadObject(await this.connect(), name, content).catch((error: unknown) => this.report(error));
  }

  async remove(names: readonly string[]): Promise<Removal> {
    this.remover ??= new Remover(await this.connect());
    return await this.remover.remove(names).catch((error: unknown) => this.report(error));
  }

  private connect(): Promise<BucketClient> {
    const { location, env } = this;
    return (this.connecting ??= readSettings(location, env).then((settings) => {
      const credentials = new RenewingCredentials(() => loadCredentials(location, env, settings));
      return (this.client = new BucketClient(settings, credentials, env));
    }));
  }

  private async *reporting<T>(items: AsyncIterable<T>): AsyncGenerator<T> {
    try {
      yield* items;
    } catch (error) {
      this.report(error);
    }
  }

  private report(error: unknown): never {
    if (!(error instanceof Failure) || this.client === undefined) throw error;
    const { message: problem, hint, facts } = error;
    if (facts.kind === 'refused') throw new RefusedError('not-authorized', `${this.location}: ${problem}`, hint);
    const { host } = new URL(this.client.settings.bucketUrl);
    const message = `the repository ${this.location} at ${host} cannot be used: ${problem}`;
    if (facts.kind === 'usage') throw new UsageError(message, hint);
    throw new UnreachableError(message, hint, { problem, isSilent: facts.isSilent === true });
  }
}
