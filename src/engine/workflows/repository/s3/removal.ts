import { DeleteObjectCommand, DeleteObjectsCommand } from '@aws-sdk/client-s3';
import { inParallel } from '../../../system/parallel.ts';
import type { Removal } from '../object-store.ts';
import { withAttempts } from './attempts.ts';
import type { BucketClient } from './client.ts';
import { Failure, judgeRejection, malformedFailure } from './failure.ts';

const SINGLE_DELETES_AT_ONCE = 8;

/** Deletes objects in one request, or one by one on a server that lacks DeleteObjects. */
export class Remover {
  private hasBatches = true;

  constructor(private readonly client: BucketClient) {}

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
      const Delete = { Objects: Array.from(left, (Key) => ({ Key })) };
      const answer = await this.client.send(new DeleteObjectsCommand({ Bucket: settings.bucket, Delete }));
      for (const { Key = '', DeleteMarker = false } of answer.Deleted ?? []) {
        left.delete(Key);
        keepsVersions ||= DeleteMarker;
      }
      const failures = (answer.Errors ?? []).flatMap(({ Key: key = '', Code: code = '', Message = '' }) => {
        const request = { name: 'it', isRemoval: true, isEncrypted: false };
        const rejection = { status: 200, code, message: Message, region: '', date: '', request };
        const { message, hint, facts } = judgeRejection(rejection, settings);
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
      const command = new DeleteObjectCommand(this.client.locate(name));
      return (await withAttempts(this.client.settings, () => this.client.send(command))).DeleteMarker === true;
    } catch (error) {
      if (error instanceof Failure && error.facts.code === 'NoSuchKey') return false;
      throw error;
    }
  }
}
