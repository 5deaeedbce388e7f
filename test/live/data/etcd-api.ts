import { base64 } from '../../helpers/etcd-server.ts';

export const ALL_KEYS = { key: base64('\0'), range_end: base64('\0') };

/** etcd's own JSON gateway, so that no code of the tool stands between a test and the server. */
export class EtcdApi {
  private headers: Record<string, string> = {};

  constructor(readonly url: string) {}

  async call(route: string, body: object = {}): Promise<any> {
    const reply = await fetch(`${this.url}/v3/${route}`, {
      method: 'POST',
      headers: { ...this.headers, connection: 'close' },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(20_000),
    });
    if (!reply.ok) throw new Error(`${route}: ${await reply.text()}`);
    return reply.json();
  }

  /** The password of each user is its name. */
  async logIn(name: string): Promise<this> {
    this.headers = {};
    this.headers = { authorization: (await this.call('auth/authenticate', { name, password: name })).token };
    return this;
  }

  async appliedIndex(): Promise<number> {
    return Number((await this.call('maintenance/status')).raftAppliedIndex);
  }

  put(key: string, value: string, more = {}): Promise<unknown> {
    return this.call('kv/put', { key: base64(key), value: base64(value), ...more });
  }

  async compact(): Promise<void> {
    const { revision } = (await this.call('kv/range', { key: base64('any') })).header;
    await this.call('kv/compaction', { revision, physical: true });
  }
}
