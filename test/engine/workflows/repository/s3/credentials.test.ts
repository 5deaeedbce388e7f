import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { UsageError } from '../../../../../src/engine/errors.ts';
import { RenewingCredentials } from '../../../../../src/engine/workflows/repository/s3/credentials.ts';
import { Failure } from '../../../../../src/engine/workflows/repository/s3/failure.ts';

const MINUTE_MS = 60_000;

describe('credentials that last an hour, from a stand-in source', () => {
  let [nowMs, loads, isBroken] = [0, 0, false];
  let credentials: RenewingCredentials;
  beforeEach(() => {
    [nowMs, loads, isBroken] = [0, 0, false];
    const load = async () => {
      loads++;
      if (isBroken) throw new UsageError('the token file is missing', '');
      return { accessKeyId: `key-${loads}`, secretAccessKey: 's', expiration: new Date(nowMs + 60 * MINUTE_MS) };
    };
    credentials = new RenewingCredentials(load, () => nowMs);
  });
  async function keyAt(minute: number): Promise<string> {
    nowMs = minute * MINUTE_MS;
    const { accessKeyId } = await credentials.get();
    await setImmediate();
    return accessKeyId;
  }

  it('are renewed in the background shortly before they expire', async () => {
    assert.deepEqual([await keyAt(0), await keyAt(54), loads], ['key-1', 'key-1', 1]);
    assert.deepEqual([await keyAt(56), await keyAt(56)], ['key-1', 'key-2']);
  });

  it('stay in use while the renewal fails, and are waited for once they have expired', async () => {
    await keyAt(0);
    isBroken = true;
    assert.deepEqual([await keyAt(56), await keyAt(56), loads], ['key-1', 'key-1', 2]);
    await assert.rejects(keyAt(61), (error) => error instanceof Failure && error.facts.isTransient === true);
    isBroken = false;
    assert.equal(await keyAt(62), 'key-4');
  });

  it('are loaded and replaced once for calls that run together', async () => {
    const [first] = await Promise.all([credentials.get(), credentials.get()]);
    const renewed = await Promise.all([credentials.replace(first), credentials.replace(first)]);
    renewed.push(await credentials.replace(first));
    assert.deepEqual(
      renewed.map((each) => each?.accessKeyId),
      ['key-2', 'key-2', 'key-2'],
    );
  });
});
