import fs from 'node:fs';
import path from 'node:path';
import tls from 'node:tls';
import type { ClientConventions } from '../../live/client-conventions.ts';
import type { VariableChanges } from '../../live/point-client.ts';
import { locateProgram } from '../../live/servers/isolation.ts';
import { orElse } from '../../system/or-else.ts';

/** What curl, OpenSSL, Go and Python's requests trust instead of the authorities of the system. */
const TRUST_VARIABLES = ['CURL_CA_BUNDLE', 'SSL_CERT_FILE', 'REQUESTS_CA_BUNDLE'];
const SYSTEM_BUNDLES = ['/etc/ssl/certs/ca-certificates.crt', '/etc/pki/tls/certs/ca-bundle.crt', '/etc/ssl/cert.pem'];

/** The files that the variables of a check name. They are in a directory that only this user can read. */
export class CheckFiles {
  private readonly held: number[] = [];

  constructor(private readonly directory: string) {}

  write(name: string, text: string): string {
    const file = path.join(this.directory, name);
    fs.writeFileSync(file, text, { mode: 0o600 });
    return file;
  }

  /** Where /proc exists, the file has no name of its own, so the key is gone even if this process is killed. */
  writeKey(key: string): string {
    const file = this.write('client.key', '');
    const descriptor = fs.openSync(file, 'r+');
    this.held.push(descriptor);
    const nameless = `/proc/${process.pid}/fd/${descriptor}`;
    const isUsable = orElse(() => fs.lstatSync(nameless).uid === process.getuid?.(), false);
    if (isUsable) fs.unlinkSync(file);
    fs.writeFileSync(descriptor, key);
    return isUsable ? nameless : file;
  }

  /** Makes programs that know no product's variables trust one more certificate. */
  trust(certificate: string, env: NodeJS.ProcessEnv): VariableChanges {
    const read = (file: string | undefined): string | null => orElse(() => fs.readFileSync(file ?? '', 'utf8'), null);
    const system =
      [env['SSL_CERT_FILE'], ...SYSTEM_BUNDLES].map(read).find((text) => text !== null) ??
      tls.rootCertificates.join('\n');
    const extend = (name: string, usual: string) => [
      name,
      this.write(name, `${certificate}${read(env[name]) ?? usual}`),
    ];
    return Object.fromEntries([
      ...TRUST_VARIABLES.map((name) => extend(name, system)),
      extend('NODE_EXTRA_CA_CERTS', ''),
    ]) as VariableChanges;
  }

  /** Puts a script before the product's client in the PATH, if that client is installed. */
  wrap(wrapper: ClientConventions['wrapper'], env: NodeJS.ProcessEnv): VariableChanges {
    const client = wrapper === undefined ? null : locateProgram(wrapper.program);
    if (wrapper === undefined || client === null) return {};
    const directory = path.join(this.directory, 'bin');
    fs.mkdirSync(directory);
    fs.writeFileSync(path.join(directory, wrapper.program), `#!/bin/sh\n${wrapper.readScript()}\n`, { mode: 0o700 });
    return { PATH: [directory, env['PATH'] ?? []].flat().join(path.delimiter), RAFT_INSPECTOR_CLIENT: client };
  }

  close(): void {
    for (const descriptor of this.held) fs.closeSync(descriptor);
  }
}
