import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { ClusterKind } from '../../engine/live/cluster.ts';
import { readClientVariable } from '../../engine/live/point-client.ts';
import { productNamed, PRODUCTS } from '../../engine/products/index.ts';
import { UsageError, UnreadableError, InspectorError } from '../../engine/errors.ts';
import { withoutCredentials } from '../../engine/model/secrets.ts';
import { orElse } from '../../engine/system/or-else.ts';
import { readPem } from '../../engine/system/pem-file.ts';
import { readTokenText } from '../../engine/system/text-file.ts';
import { showWarning } from '../frame/output-options.ts';

const MAX_BYTES = 1024 * 1024;

const MAX_AUTHORITY_FILES = 1000;
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Reads the certificates in a file, or in all files below a directory. @throws {UnreadableError} If there are none. */
export function readAuthority(place: string): string {
  if (!orElse(() => fs.statSync(place).isDirectory(), false)) return readPem(place);
  const found = new Set<string>();
  const directories = [place];
  let seen = 0;
  for (const directory of directories)
    for (const entry of orElse(() => fs.readdirSync(directory, { withFileTypes: true }), [])) {
      if (++seen > MAX_AUTHORITY_FILES)
        throw new UnreadableError(place, `holds more than ${MAX_AUTHORITY_FILES} files`, 'Name the file of the CA');
      const file = path.join(directory, entry.name);
      if (entry.isDirectory()) directories.push(file);
      // Keys and revocation lists may lie beside the certificates.
      const text = orElse(() => (fs.statSync(file).isFile() ? readPem(file) : ''), '');
      for (const [certificate] of text.matchAll(CERTIFICATE)) found.add(certificate);
    }
  if (found.size === 0)
    throw new UnreadableError(place, 'holds no certificate that this user can read', 'Name the file of the CA');
  return `${[...found].join('\n')}\n`;
}

/** The authority that the variables of the product's own client give, or null. */
export function authorityOf({ cacert, caText }: ClientEnvironment): string | null {
  return cacert === null ? caText : readAuthority(cacert);
}

/**
 * Reads the token from `--token-file`, or else finds it as the product's own client does.
 * @throws {UnreadableError} When a file cannot be read, or holds more than a token.
 */
export function readToken(file: string | undefined, client: ClientEnvironment | null): string | null {
  if (file !== undefined) return readTokenFile(file) ?? warnOfEmpty(file);
  if (client === null) return null;
  const { tokenFile, token, loginFile } = client;
  const given =
    (tokenFile === null ? null : readTokenFile(tokenFile)) ?? checkVariable(token?.trim(), client.tokenName);
  const found = given ?? (loginFile !== null && fs.existsSync(loginFile) ? readTokenFile(loginFile) : null);
  return found ?? (tokenFile === null ? null : warnOfEmpty(tokenFile));
}

/** Returns null for an empty file. @throws {UnreadableError} If it holds more than a token. */
export function readTokenFile(file: string, maxBytes = MAX_BYTES): string | null {
  const token = readTokenText(file, maxBytes).trim();
  if (/[^ -~]/.test(token) || findWrapping(token) !== undefined) throw notOnlyToken(file, token);
  return token || null;
}

const warned = new Set<string>();

/** This is not an error, because a cluster may not need a token. */
function warnOfEmpty(file: string): null {
  if (!warned.has(file)) showWarning(`no token is sent: ${file} is empty`);
  warned.add(file);
  return null;
}

const COPY_AGAIN = 'Copy the token again, as plain text';

/** What is often saved together with a token. A server would answer only that the token is wrong. */
const WRAPPINGS = [
  { form: /^(["']).*\1$/, problem: 'quotes around it', hint: 'Remove the quotes. jq leaves them out with -r' },
  { form: /^\{\s*"/, problem: 'JSON around it', hint: 'Take the token out of the JSON, for example with jq -r' },
  {
    form: /^(?:export +\w+|(?:\w*_)?(?:token|secret_?id|jwt)) *[=:]/i,
    problem: 'a name before it',
    hint: 'Remove the name, and the = or : after it',
  },
];

function findWrapping(text: string): (typeof WRAPPINGS)[number] | undefined {
  return WRAPPINGS.find(({ form }) => form.test(text));
}

function notOnlyToken(file: string, text: string): UnreadableError {
  const { problem = describeOddCharacter(text), hint = COPY_AGAIN } = findWrapping(text) ?? {};
  const rule = 'has to hold the token and nothing else';
  return new UnreadableError(file, problem === null ? rule : `${rule}, but it has ${problem}`, hint);
}

/** @throws {UsageError} If a variable holds more than a token, or a character that is invisible or cannot be sent. */
function checkVariable(token: string | undefined, name: string): string | undefined {
  const { problem = describeOddCharacter(token ?? ''), hint = COPY_AGAIN } = findWrapping(token ?? '') ?? {};
  if (problem === null) return token;
  throw new UsageError(`the token in ${name} has ${problem}`, hint);
}

function describeOddCharacter(token: string): string | null {
  const found = /[^ -~\u00a1-\u00ac\u00ae-\u00ff]/u.exec(token);
  if (found === null) return null;
  const [character] = found;
  if (/[\r\n]/.test(character)) return `a line break at position ${found.index + 1}`;
  const code = (character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0');
  return `the ${/[\p{C}\p{Z}]/u.test(character) ? 'invisible ' : ''}character U+${code} at position ${found.index + 1}`;
}

const MAX_TOKEN_BYTES = 8192;
const OWN_TOKEN = 'RAFT_INSPECTOR_TOKEN';

/**
 * Returns a function that reads the token file for every call, so that a watch or an upgrade can outlive a token. A
 * file without a token only causes a warning, because `--token-file` has always been accepted for clusters that need
 * none.
 */
export function renewableToken(file: string | undefined, env: NodeJS.ProcessEnv): () => string | undefined {
  if (file === undefined) return () => checkVariable(env[OWN_TOKEN]?.trim(), OWN_TOKEN) || undefined;
  let token: string | undefined;
  let isFirst = true;
  return () => {
    try {
      token = readBearerToken(file);
    } catch (error) {
      if (!(error instanceof InspectorError)) throw error;
      // After the first call, the last token is reused. A file is empty while it is rewritten.
      if (isFirst) showWarning(`no token is sent: ${error.message}`);
    }
    isFirst = false;
    return token;
  };
}

function readBearerToken(file: string): string {
  const text = readTokenFile(file, MAX_TOKEN_BYTES) ?? '';
  const token = /^(?:Bearer +)?([!-~]+)$/.exec(text)?.[1];
  if (token === undefined) throw text === '' ? new UnreadableError(file, 'is empty') : notOnlyToken(file, text);
  return token;
}

/** The values of the variables that a product's own command line client reads. Those that are not set are null. */
export type ClientEnvironment = Readonly<ReturnType<typeof clientEnvironment>>;

export function clientEnvironment(kind: ClusterKind, env: NodeJS.ProcessEnv) {
  const names = productNamed(kind).client.variables;
  const { login } = names;
  const read = (name: string | undefined): string | null => readClientVariable(names, name, env);
  const caText = read(names.caText);
  return {
    endpoints: read(names.endpoints?.find((name) => read(name) !== null)),
    scope: { region: read(names.region), namespace: read(names.namespace), partition: read(names.partition) },
    /** A domain whose SRV records list the members. */
    discovery: read(names.discovery),
    /** A file or a directory. */
    cacert: read(names.cacert) ?? (caText === null ? read(names.caDirectory) : null),
    caText,
    cert: read(names.cert),
    key: read(names.key),
    token: read(names.token),
    tokenName: names.token ?? '',
    tokenFile: read(names.tokenFile),
    loginFile:
      login === undefined
        ? null
        : (read(login.variable) ?? path.join(env['HOME'] || orElse(os.homedir, '/'), login.file)),
    serverName: read(names.serverName),
    /** True if every endpoint is reached with TLS, whatever its scheme. */
    wantsTls: /^(?:1|t|true)$/i.test(read(names.wantsTls) ?? ''),
    user: parseUser(read(names.user), read(names.password)),
  };
}

/** Whether the environment holds the endpoints of a cluster of this kind. */
export function isNamedIn(env: NodeJS.ProcessEnv, kind: ClusterKind | null): boolean {
  if ((env['RAFT_INSPECTOR_ENDPOINTS'] ?? '') !== '') return true;
  return kind !== null && clientEnvironment(kind, env).endpoints !== null;
}

/** Takes `name:password`, or a name and a separate password. A name alone is ignored, because there is no prompt. */
function parseUser(user: string | null, password: string | null): { name: string; password: string } | null {
  if (user === null) return null;
  if (password !== null) return { name: user, password };
  const at = user.indexOf(':');
  return at < 0 ? null : { name: user.slice(0, at), password: user.slice(at + 1) };
}

/**
 * If the kind is not known, the forms of all products are accepted.
 * @throws {UsageError} When it is not an endpoint of that kind of cluster.
 */
export function checkEndpoint(endpoint: string, kind: ClusterKind | undefined): void {
  refuseCredentials(endpoint);
  const forms = PRODUCTS.flatMap(({ name, client }) => ((kind ?? name) === name ? client.endpointForms : []));
  if (forms.includes('url-without-port') && /^https?:\/\/[^\s:/@]+\/?$/i.test(endpoint)) return;
  if (forms.includes('unix-socket') && /^unix:\/\/\/\S/.test(endpoint)) return;
  const port = /^(?:https?:\/\/)?(?:\[[0-9A-Fa-f:.%]+\]|[^\s:/@[\]]+):(\d{1,5})\/?$/i.exec(endpoint)?.[1];
  if (port === undefined || Number(port) < 1 || Number(port) > 65_535)
    throw new UsageError(
      `"${endpoint}" is not an endpoint`,
      'Write host:port, such as 10.0.0.11:7001 or [::1]:7001; or a URL: https://10.0.0.11:2379',
    );
}

/** Addresses are written to plans, runbooks and reports. @throws {UsageError} When one contains a password. */
export function refuseCredentials(address: string): void {
  const bare = withoutCredentials(address);
  if (bare === address) return;
  throw new UsageError(
    `the address ${bare} was given with a user name or password`,
    'Leave them out of the address. Set ETCDCTL_USER for etcd, and use --token-file for the other products',
  );
}

const SCHEME_MS = 1500;

/**
 * Some clients are given certificates for all their clusters, and use them only where the address says so. If only such
 * variables ask for TLS, and the servers speak plain HTTP, the endpoints without a scheme get `http://`.
 */
export async function withPlainScheme(kind: ClusterKind, endpoints: readonly string[]): Promise<readonly string[]> {
  const bare = endpoints.filter((endpoint) => !endpoint.includes('://'));
  if (productNamed(kind).client.variables.certificatesLeavePlain !== true || bare.length === 0) return endpoints;
  const { speaksTls } = await import('../../engine/system/http.ts');
  const signal = AbortSignal.timeout(SCHEME_MS);
  const ask = async (endpoint: string): Promise<boolean> => speaksTls(new URL(`http://${endpoint}`), signal);
  const answers = await Promise.all(bare.map((endpoint) => ask(endpoint).catch(() => null)));
  if (answers.includes(true) || !answers.includes(false)) return endpoints;
  return endpoints.map((endpoint) => (bare.includes(endpoint) ? `http://${endpoint}` : endpoint));
}

/** Makes an endpoint use TLS, as a variable such as `CONSUL_HTTP_SSL` demands. */
export function withTls(endpoint: string): string {
  return endpoint.startsWith('unix:') ? endpoint : `https://${endpoint.replace(/^https?:\/\//i, '')}`;
}
