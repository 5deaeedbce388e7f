import { inParallel } from '../../../system/parallel.ts';
import type { Removal } from '../object-store.ts';
import { withAttempts } from './attempts.ts';
import type { S3Client } from './client.ts';
import { Failure, judgeRejection, malformedFailure } from './failure.ts';
import { readElement, readElements, renderElement } from './xml.ts';

const SINGLE_DELETES_AT_ONCE = 8;

/** Deletes objects in one request, or one by one on a server that lacks DeleteObjects. */
export class Remover {
  private hasBatches = true;

  constructor(private readonly client: S3Client) {}

  async remove(names: readonly string[]): Promise<Removal> {
    if (names.length < 2 || !this.hasBatches) return await this.removeEach(names);
    try {
      return await this.removeBatch(names);
    } catch (error) {
      // Servers reject an unknown request with many different errors. If the cause is another, single deletes show it.
      if (!(error instanceof Failure) || error.facts.isTransient || (error.facts.status ?? 0) < 400) throw error;
      const removal = await this.removeEach(names);
      this.hasBatches = false;
      return removal;
    }
  }

  /** An object counts as removed only when the answer names it. Another attempt sends the remaining ones. */
  private removeBatch(names: readonly string[]): Promise<Removal> {
    const { settings } = this.client;
    const left = new Set(names.map((name) => settings.prefix + name));
    let keepsVersions = false;
    return withAttempts(settings, async () => {
      const objects = [...left].map((key) => `<Object>${renderElement('Key', key)}</Object>`);
      const body = Buffer.from(`<Delete>${objects.join('')}</Delete>`);
      const answer = await this.client.ask({ method: 'POST', query: { delete: '' }, body }, 'DeleteResult');
      for (const item of readElements(answer.body, 'Deleted')) {
        left.delete(readElement(item, 'Key'));
        keepsVersions ||= readElement(item, 'DeleteMarker') === 'true';
      }
      const failures = readElements(answer.body, 'Error').flatMap((item) => {
        const key = readElement(item, 'Key');
        const request = { name: 'it', isRemoval: true, isEncrypted: false };
        const { message, hint, facts } = judgeRejection({ ...answer, body: item, request }, settings);
        if (facts.code !== 'NoSuchKey') return new Failure(`${key} was not deleted: ${message}`, hint, facts);
        left.delete(key);
        return [];
      });
      if (left.size === 0) return { keepsVersions };
      throw (
        failures.find(({ facts }) => !facts.isTransient) ??
        failures[0] ??
        malformedFailure('it did not confirm every deletion')
      );
    });
  }

  private async removeEach(names: readonly string[]): Promise<Removal> {
    let keepsVersions = false;
    for await (const isHidden of inParallel(names, SINGLE_DELETES_AT_ONCE, (name) => this.removeOne(name)))
      keepsVersions ||= isHidden;
    return { keepsVersions };
  }

  /** Returns whether the server only added a delete marker. */
  private async removeOne(name: string): Promise<boolean> {
    try {
      const { headers } = await withAttempts(this.client.settings, () => this.client.ask({ method: 'DELETE', name }));
      return headers['x-amz-delete-marker'] === 'true';
    } catch (error) {
      if (error instanceof Failure && error.facts.code === 'NoSuchKey') return false;
      throw error;
    }
  }
}
