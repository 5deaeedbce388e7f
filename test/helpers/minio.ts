import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { AwsClient } from 'aws4fetch';
import { ChildServer } from '../../src/engine/live/servers/child-server.ts';
import { freePorts } from '../../src/engine/raft/adapters/free-ports.ts';
import { temporaryDirectory } from './temporary-directory.ts';

const CACHE = process.env['RAFT_INSPECTOR_MINIO_CACHE'] ?? path.join(os.tmpdir(), 'raft-inspector-minio');
const BINARY = path.join(CACHE, 'bin/minio');

export function minioMissing(): string | null {
  return fs.existsSync(BINARY) ? null : 'MinIO is not installed (scripts/minio-binary.sh)';
}

/** A real MinIO on loopback, with the empty bucket `backups`. */
export class Minio {
  private readonly root = temporaryDirectory('raft-inspector-minio-');
  private readonly keys = { accessKeyId: 'tester', secretAccessKey: crypto.randomUUID() };
  private server: ChildServer | undefined;

  private constructor(private readonly address: string) {}

  static async start(): Promise<Minio> {
    const minio = new Minio(`127.0.0.1:${(await freePorts(1))[0]}`);
    await minio.run();
    const client = new AwsClient({ ...minio.keys, service: 's3', region: 'us-east-1' });
    const reply = await client.fetch(`http://${minio.address}/backups`, { method: 'PUT' });
    assert.ok(reply.ok, await reply.text());
    return minio;
  }

  /** The variables that lead the tool to this server. */
  get env(): Record<string, string> {
    return {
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
    };
    const words = ['server', '--quiet', '--address', this.address, path.join(this.root, 'data')];
    this.server = ChildServer.start('minio', BINARY, words, { env });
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
