import { once } from 'node:events';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

const ROLES = '/latest/meta-data/iam/security-credentials/';
const METADATA_TOKEN = 'stand-in-metadata-token';

/**
 * A stand-in on loopback for STS, for a container's credential endpoint at `/container`, and for version 2 of the
 * instance metadata service. It checks no signature and no identity.
 */
export class CredentialStandIn {
  readonly requests: { path: string; authorization: string; form: URLSearchParams }[] = [];
  /** What it hands out. */
  keys = { AccessKeyId: 'stand-in-id', SecretAccessKey: 'stand-in-secret', SessionToken: '' };
  /** Replaces every answer. */
  fault: { status: number; code: string } | 'hang' | null = null;
  private readonly server = http.createServer((request, response) => {
    this.answer(request, response).catch(() => response.destroy());
  });

  static async start(): Promise<CredentialStandIn> {
    const standIn = new CredentialStandIn();
    await once(standIn.server.listen(0, '127.0.0.1').unref(), 'listening');
    return standIn;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.server.close().closeAllConnections();
  }

  private async answer(request: http.IncomingMessage, response: http.ServerResponse): Promise<unknown> {
    const { url: path = '', headers } = request;
    const form = new URLSearchParams(await text(request));
    this.requests.push({ path, authorization: headers.authorization ?? '', form });
    if (this.fault === 'hang') return null;
    if (this.fault !== null) {
      const error = `<Code>${this.fault.code}</Code><Message>${form.get('WebIdentityToken')}</Message>`;
      return response.writeHead(this.fault.status).end(`<ErrorResponse><Error>${error}</Error></ErrorResponse>`);
    }
    const { SessionToken: Token, ...keys } = this.keys;
    const Expiration = new Date(Date.now() + 3_600_000).toISOString();
    const action = form.get('Action');
    if (action !== null) {
      const fields = Object.entries({ ...this.keys, Expiration }).map(([name, value]) => `<${name}>${value}</${name}>`);
      const result = `<${action}Result><Credentials>${fields.join('')}</Credentials></${action}Result>`;
      return response.end(`<${action}Response>${result}</${action}Response>`);
    }
    if (path === '/latest/api/token') return response.end(METADATA_TOKEN);
    if (path !== '/container' && headers['x-aws-ec2-metadata-token'] !== METADATA_TOKEN)
      return response.writeHead(401).end();
    return response.end(path === ROLES ? 'stand-in-role' : JSON.stringify({ ...keys, Token, Expiration }));
  }
}
