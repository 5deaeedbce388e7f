import { CallError } from '../ports/node-api.ts';
import type { CallTime, RaftClient, ReadOptions } from './raft-client.ts';

export type JsonObject = Readonly<Record<string, unknown>>;

/** A command was understood and not done: `rule` says why. */
export class RefusedCommandError extends Error {
  override readonly name = 'RefusedCommandError';

  constructor(
    readonly rule: string,
    message: string,
    readonly answer: JsonObject,
  ) {
    super(message);
  }
}

/** Commands and questions of the machines that speak JSON: jobs, config and registry. */
export class JsonClient {
  constructor(private readonly client: RaftClient) {}

  /** @throws {RefusedCommandError} When it was not done. @throws {CallError} When it could not be asked for. */
  async do(command: JsonObject, options: CallTime): Promise<JsonObject> {
    return decodeAnswer((await this.client.propose(encodeJson(command), options)).result);
  }

  async ask(question: JsonObject, options: ReadOptions): Promise<JsonObject> {
    return decodeAnswer((await this.client.query(encodeJson(question), options)).result);
  }
}

/** @throws {RefusedCommandError} When the answer is a refusal. */
export function decodeAnswer(result: Uint8Array): JsonObject {
  let answer: JsonObject;
  try {
    answer = JSON.parse(new TextDecoder().decode(result)) as JsonObject;
  } catch {
    throw new CallError('failed', 'bad-request', 'the cluster runs another state machine');
  }
  const { error, message } = answer;
  if (typeof error === 'string') throw new RefusedCommandError(error, String(message), answer);
  return answer;
}

export function encodeJson(value: JsonObject): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(value));
}
