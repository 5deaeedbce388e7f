import { UsageError } from '../../../errors.ts';
import { checkCredentials, type Credentials } from './credential-format.ts';
import { Failure } from './failure.ts';
import type { Settings } from './settings.ts';

/** Credentials are renewed this long before they expire, or after half of their remaining time if that is later. */
const MARGIN_MS = 5 * 60_000;
const RENEW_AGAIN_MS = 10_000;

/** Keys in the environment come first, and need none of the SDK's providers. @throws {UsageError | Failure} */
export async function loadCredentials(location: string, env: NodeJS.ProcessEnv, settings: Settings) {
  const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret, AWS_SESSION_TOKEN: token } = env;
  if (id && secret) return checkCredentials('the environment', id, secret, token);
  if (id || secret)
    throw new UsageError(
      `the credentials for ${location} are incomplete`,
      'Set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
    );
  const found = await (await import('./credential-sources.ts')).loadFromProviders(env, settings);
  if (found !== null) return found;
  throw new UsageError(
    `there are no credentials for ${location}`,
    'Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, set AWS_PROFILE, or give this machine a role',
  );
}

/** Keeps credentials until they are about to expire. Calls that need new ones at the same time share one request. */
export class RenewingCredentials {
  private current: Credentials | null = null;
  private renewAtMs = 0;
  private loading: Promise<Credentials> | null = null;

  constructor(
    private readonly load: () => Promise<Credentials>,
    private readonly nowMs = Date.now,
  ) {}

  async get(): Promise<Credentials> {
    const { current } = this;
    if (current === null || this.nowMs() >= (current.expiration?.getTime() ?? Infinity)) return await this.renew();
    if (this.nowMs() >= this.renewAtMs) {
      // These are still valid, so no request waits for the renewal or fails with it.
      this.renewAtMs = this.nowMs() + RENEW_AGAIN_MS;
      this.renew().catch(() => undefined);
    }
    return current;
  }

  /** Returns other credentials than those that the server rejected, or null if the source has no others. */
  async replace(rejected: Credentials): Promise<Credentials | null> {
    const next = this.current !== null && this.current !== rejected ? this.current : await this.renew();
    return next.accessKeyId === rejected.accessKeyId && next.sessionToken === rejected.sessionToken ? null : next;
  }

  private renew(): Promise<Credentials> {
    return (this.loading ??= this.loadAndKeep().finally(() => (this.loading = null)));
  }

  private async loadAndKeep(): Promise<Credentials> {
    try {
      this.current = await this.load();
    } catch (error) {
      if (this.current === null || !(error instanceof UsageError)) throw error;
      // The same settings worked before, so a file is being rewritten or a service is down.
      throw new Failure(`the credentials cannot be renewed: ${error.message}`, error.hint, { isTransient: true });
    }
    const leftMs = (this.current.expiration?.getTime() ?? Infinity) - this.nowMs();
    this.renewAtMs = this.nowMs() + Math.max(leftMs - MARGIN_MS, leftMs / 2);
    return this.current;
  }
}
