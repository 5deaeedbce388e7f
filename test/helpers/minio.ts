import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { AwsClient } from 'aws4fetch';
import { ChildServer } from '../../src/engine/live/servers/child-server.ts';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { temporaryDirectory } from './temporary-directory.ts';
import { WITHOUT_AWS } from './without-aws.ts';

const CACHE = process.env['RAFT_INSPECTOR_MINIO_CACHE'] ?? path.join(os.tmpdir(), 'raft-inspector-minio');
export const MINIO = path.join(CACHE, 'bin/minio');

export function minioMissing(): string | null {
  return fs.existsSync(MINIO) ? null : 'MinIO is not installed (scripts/minio-binary.sh)';
}

/** A real MinIO on loopback, with the empty bucket `backups`. */
export class Minio {
  private readonly keys = { accessKeyId: 'tester', secretAccessKey: crypto.randomUUID() };
  private server: ChildServer | undefined;

  private constructor(
    readonly address: string,
    private readonly settings: Record<string, string>,
    private readonly root: string,
  ) {}

  /**
   * @param settings More variables for the server, such as `MINIO_DOMAIN`.
   * @param root Its directory, which is removed at its end.
   */
  static async start(
    settings: Record<string, string> = {},
    root = temporaryDirectory('raft-inspector-minio-'),
  ): Promise<Minio> {
    const minio = new Minio(`127.0.0.1:${(await freePorts(1))[0]}`, settings, root);
    await minio.run();
    await minio.ask('PUT', '/backups');
    return minio;
  }

  /** Sends a request as the administrator, without the tool's client. It has to succeed. */
  async ask(method: string, target: string, body?: string): Promise<Response> {
    const client = new AwsClient({ ...this.keys, service: 's3', region: 'us-east-1' });
    const headers = body === undefined ? {} : { 'content-md5': crypto.hash('md5', body, 'base64') };
    const reply = await client.fetch(`http://${this.address}${target}`, { method, headers, body: body ?? null });
    if (!reply.ok) assert.fail(`${method} ${target}: ${reply.status} ${await reply.text()}`);
    return reply;
  }

  /** The variables that lead the tool to this server. */
  get env(): Record<string, string> {
    return {
      ...WITHOUT_AWS,
      AWS_ENDPOINT_URL_S3: `http://${this.address}`,
      AWS_ACCESS_KEY_ID: this.keys.accessKeyId,
      AWS_SECRET_ACCESS_KEY: this.keys.secretAccessKey,
    };
  }

  async run(): Promise<void> {
    const env = {
      HOME: this.root,
      MINIO_ROOT_USER: this.keys.accessKeyId,
      MINIO_ROOT_PASSWORD: this.keys.secretAccessKey,
      MINIO_UPDATE: 'off',
      MINIO_BROWSER: 'off',
      ...this.settings,
    };
    const words = ['server', '--quiet', '--address', this.address, path.join(this.root, 'data')];
    this.server = ChildServer.start('minio', MINIO, words, { env });
    const isReady = async () => (await fetch(`http://${this.address}/minio/health/cluster`)).ok;
    await this.server.ready(() => isReady().catch(() => false), 60_000);
  }

  async kill(): Promise<void> {
    await this.server?.kill();
  }

  async end(): Promise<void> {
    await this.kill();
    fs.rmSync(this.root, { recursive: true, force: true });
  }
}
