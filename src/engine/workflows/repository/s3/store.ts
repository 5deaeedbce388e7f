import { RefusedError, UnreachableError, UsageError } from '../../../errors.ts';
import type { Chunks, ListedObject, ListOptions, ObjectStore, Removal } from '../object-store.ts';
import { S3Client } from './client.ts';
import { loadCredentials } from './credential-sources.ts';
import { RenewingCredentials } from './credentials.ts';
import { downloadObject } from './download.ts';
import { Failure } from './failure.ts';
import { listObjects } from './listing.ts';
import { Remover } from './removal.ts';
import { readSettings } from './settings.ts';
import { uploadObject } from './upload.ts';

/** A repository in S3-compatible storage. Without credentials, its first call throws a `UsageError`. */
export class S3Store implements ObjectStore {
  readonly isBucket = true;
  private readonly client: S3Client;
  private readonly remover: Remover;

  /** @throws {UsageError} If the location or a setting is malformed. */
  constructor(
    readonly location: string,
    env: NodeJS.ProcessEnv,
  ) {
    const settings = readSettings(location, env);
    this.client = new S3Client(settings, new RenewingCredentials(() => loadCredentials(location, env, settings)));
    this.remover = new Remover(this.client);
  }

  list(folder: string, after = '', options: ListOptions = {}): AsyncIterable<ListedObject> {
    return this.reporting(listObjects(this.client, folder, after, options));
  }

  async get(name: string): Promise<AsyncIterable<Uint8Array> | null> {
    const chunks = await downloadObject(this.client, name).catch((error: unknown) => this.report(error));
    return chunks && this.reporting(chunks);
  }

  put(name: string, content: Chunks): Promise<void> {
    return uploadObject(this.client, name, content).catch((error: unknown) => this.report(error));
  }

  remove(names: readonly string[]): Promise<Removal> {
    return this.remover.remove(names).catch((error: unknown) => this.report(error));
  }

  private async *reporting<T>(items: AsyncIterable<T>): AsyncGenerator<T> {
    try {
      yield* items;
    } catch (error) {
      this.report(error);
    }
  }

  private report(error: unknown): never {
    if (!(error instanceof Failure)) throw error;
    const { message: problem, hint, facts } = error;
    if (facts.kind === 'refused') throw new RefusedError('not-authorized', `${this.location}: ${problem}`, hint);
    const { host } = new URL(this.client.settings.bucketUrl);
    const message = `the repository ${this.location} at ${host} cannot be used: ${problem}`;
    if (facts.kind === 'usage') throw new UsageError(message, hint);
    throw new UnreachableError(message, hint, { problem, isSilent: facts.isSilent === true });
  }
}
