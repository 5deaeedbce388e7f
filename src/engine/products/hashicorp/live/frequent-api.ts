import type { Connection } from '../../../live/connection.ts';
import { type EndpointFacts, type EndpointState, endpointState } from '../../../live/endpoint-state.ts';
import { type HttpAnswer, type HttpClient, NoAnswerError } from '../../../system/http.ts';
import { addressOf, type Route } from '../../../system/route.ts';
import { type HashicorpKind, openApi } from './api.ts';
import type { Get } from './ask-endpoint.ts';

/** The API for calls that are repeated every second. They share their connections and tunnels. */
export class FrequentApi {
  private readonly client: HttpClient;
  private readonly anonymous: HttpClient;
  private readonly urls: readonly string[];
  private readonly dialled = new Map<string, string>();
  private readonly failures = new Map<string, string>();

  constructor(
    kind: HashicorpKind,
    private readonly connection: Connection,
  ) {
    const route = connection.route && this.withLastingTunnels(connection.route);
    const { client, urls } = openApi(kind, { ...connection, route });
    this.client = client;
    this.urls = urls;
    this.anonymous = openApi(kind, { ...connection, route, token: null, user: null }).client;
  }

  get endpoints(): readonly string[] {
    return this.connection.endpoints;
  }

  /** A host that could not be reached counts, because it may be on the other side of a partition. */
  get namedMembers(): number {
    return this.endpoints.length + (this.connection.absentMembers ?? 0);
  }

  /** Returns null if no answer came. An address that the operator has not named gets no credentials. */
  async get(endpoint: string, path: string, timeoutMs: number): Promise<HttpAnswer | null> {
    const named = this.urls[this.endpoints.indexOf(endpoint)];
    const client = named === undefined ? this.anonymous : this.client;
    try {
      return await client.ask(`${named ?? endpoint}${path}`, { timeoutMs, isFrequent: true });
    } catch (error) {
      if (!(error instanceof NoAnswerError)) throw error;
      this.dialled.delete(addressOf(endpoint));
      if (named !== undefined) this.failures.set(endpoint, error.message);
      return null;
    }
  }

  /** Collects what `ask` learns about an endpoint, and the answers that it got. */
  async examine(
    endpoint: string,
    timeoutMs: number,
    ask: (get: Get, learn: (facts: EndpointFacts) => void) => Promise<void>,
  ): Promise<{ state: EndpointState; answerTo: (path: string) => HttpAnswer | null }> {
    const answers = new Map<string, HttpAnswer | null>();
    const facts: EndpointFacts = {};
    const get: Get = async (path) => {
      const answer = await this.get(endpoint, path, timeoutMs);
      answers.set(path, answer);
      return answer;
    };
    await ask(get, (more) => Object.assign(facts, more));
    const problem = facts.state === undefined ? (this.failures.get(endpoint) ?? null) : null;
    return { state: endpointState(endpoint, { problem, ...facts }), answerTo: (path) => answers.get(path) ?? null };
  }

  /**
   * Whether the other endpoints bear out a leader that cannot ask its followers itself. It does not wait for a minority.
   * @param agrees Resolves to null for a server that has no opinion.
   */
  isBorneOut(leader: string, agrees: (endpoint: string) => Promise<boolean | null>): Promise<boolean> {
    const others = this.endpoints.filter((endpoint) => endpoint !== leader);
    let missing = Math.floor(this.namedMembers / 2);
    return new Promise((resolve, reject) => {
      const opinions = others.map(async (endpoint) => {
        const opinion = await agrees(endpoint);
        if (opinion === true && (missing -= 1) === 0) resolve(true);
        return opinion;
      });
      // One other endpoint may be the one member that is down.
      Promise.all(opinions).then((all) => resolve(this.namedMembers < 3 && !all.includes(false)), reject);
    });
  }

  /** Each check of a tunnel is a process here, and an empty connection in the log of the server. */
  private withLastingTunnels(route: Route): Route {
    return {
      certificateName: (address) => route.certificateName(address),
      dial: async (address, signal) => {
        const local = this.dialled.get(address) ?? (await route.dial(address, signal));
        this.dialled.set(address, local);
        return local;
      },
    };
  }
}
