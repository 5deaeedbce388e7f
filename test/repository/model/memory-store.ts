import { UnreachableError } from '../../../src/engine/errors.ts';
import type { Chunks, ObjectStore } from '../../../src/engine/workflows/repository/object-store.ts';

/** A stand-in for S3, which can fail as S3 does. */
export class MemoryStore implements ObjectStore {
  readonly location = 'memory';
  readonly objects = new Map<string, Buffer>();
  requests = 0;
  /** With `loses-answers`, an upload of the log arrives and is reported as failed. */
  fault: 'down' | 'loses-answers' | null = null;
  /** The number of objects that can still be written or removed. */
  changesLeft = Infinity;

  async *list(folder: string, after = '') {
    this.request(this.fault === 'down');
    const names = [...this.objects.keys()].filter((name) => name.startsWith(`${folder}/`) && name > after).sort();
    for (const [at, name] of names.entries()) {
      if (at > 0 && at % 1000 === 0) this.request(false);
      const bytes = this.objects.get(name)?.length;
      if (bytes !== undefined) yield { name, bytes };
    }
  }

  async get(name: string) {
    this.request(this.fault === 'down');
    const content = this.objects.get(name);
    return content === undefined ? null : ([content] as unknown as AsyncIterable<Uint8Array>);
  }

  async put(name: string, content: Chunks): Promise<void> {
    this.request(this.fault === 'down' || this.changesLeft-- <= 0);
    const chunks: Uint8Array[] = [];
    for await (const chunk of content) chunks.push(chunk);
    this.objects.set(name, Buffer.concat(chunks));
    if (this.fault === 'loses-answers' && name !== 'shipper.json') this.request(true);
  }

  async remove(names: readonly string[]) {
    this.request(this.fault === 'down');
    // The order within one request is not defined.
    for (const name of names.toReversed()) {
      if (this.changesLeft-- <= 0) this.request(true);
      this.objects.delete(name);
    }
    return { keepsVersions: false };
  }

  private request(fails: boolean): void {
    this.requests++;
    if (fails) throw new UnreachableError('the store does not answer', 'Wait');
  }
}
