import { mapStrings } from './is-record.ts';

export const HIDDEN = '<hidden>';

/** A quoted or bare shell word. A word that starts with `$` only names a variable, so it is not hidden. */
const VALUE = String.raw`(?:"(?![$\x60])[^"]*"|'[^']*'|(?![$\x60"'<-])[^\s"';&|]+)`;

const USER_FLAG = String.raw`(?:(?:^|\s)(?:--user(?:=| {1,16})|-u {0,16})|ETCDCTL_USER=)`;
const USER = String.raw`[^\s:"']{1,64}:`;

/** The flags of `vault login`. Only a switch has no value, which may follow as a word of its own. */
const LOGIN_FLAG = String.raw`(?:--?(?:no-print|no-store|token-only|tls-skip-verify|non-interactive)|-[\w-]{1,64}=\S{0,255}|--?(?:address|agent-address|ca-cert|ca-path|client-cert|client-key|field|format|method|namespace|ns|path|tls-server-name) \S{1,255})`;

/** Each pattern captures the text that stays, and ends with the secret. */
const SECRETS: readonly RegExp[] = [
  // The password of a URL. It may contain `@` and `/`, so it ends at the last `@` of the word.
  /(:\/\/[^\s/:@]*:)(?!\$|\d{1,5}[/,])\S{1,1024}(?=@)/g,
  // The same without a scheme: `root:password@host:2379`.
  /((?:^|[\s"'=,])[\w.-]{1,64}:)(?![$/]|\d{1,5},)[^\s,]{1,1024}(?=@[\w.[\]:-]{1,255}:\d)/g,
  // `etcdctl --user root:password` and `curl -u root:password`, with quotes around both or around the password.
  new RegExp(String.raw`(${USER_FLAG}'${USER})[^']+`, 'g'),
  new RegExp(String.raw`(${USER_FLAG}"${USER})(?![$\x60])[^"]+`, 'g'),
  new RegExp(String.raw`(${USER_FLAG}${USER})(?:${VALUE}|-[^\s"';&|]*)`, 'g'),
  new RegExp(String.raw`((?:^|\s)--?(?:password|token)(?:=| {1,16}))${VALUE}`, 'g'),
  new RegExp(String.raw`((?:TOKEN|PASSWORD|SECRET|UNSEAL_KEY)=)${VALUE}`, 'g'),
  new RegExp(String.raw`(operator unseal (?:-\S{1,255} ){0,8})${VALUE}`, 'g'),
  new RegExp(
    String.raw`(\b(?:vault|bao) {1,16}login {1,16}(?:${LOGIN_FLAG} {1,16}){0,8})(?![\w-]{1,64}=|[|>]|\d>)${VALUE}`,
    'g',
  ),
  // The arguments of `vault login` and `vault write`, and the parameter of a URL.
  new RegExp(String.raw`((?:^|[\s?&])(?:token|password|secret_id|jwt)=)${VALUE}`, 'g'),
  // Vault's tokens are known by their form, wherever they stand.
  /((?:^|[^\w.-]))(?:hv[sbr]\.[\w-]{20,}|s\.[A-Za-z\d]{24}(?![\w-]))/g,
  new RegExp(String.raw`(_HTTP_AUTH=["']?${USER})(?![$\x60])[^\s"';&|]+`, 'g'),
  /((?:X-\w{1,16}-Token:|Authorization: ?(?:Bearer|Basic)) ?)(?![$ ])[^\s"']+/gi,
];

/**
 * Hides the passwords and tokens in a command line or an address, for text that is kept in a file or passed on. It knows
 * URLs and the usual flags, variables and headers of the products' own clients.
 */
export function hideSecrets(text: string): string {
  return SECRETS.reduce((rest, pattern) => rest.replaceAll(pattern, `$1${HIDDEN}`), text);
}

/** The forms of keys and tokens that no name of a file has. */
const SECRET_FORMS: readonly RegExp[] = [
  /-----BEGIN |PRIVATE KEY-----/,
  // The private keys of age and of its plugins.
  /AGE-(?:SECRET-KEY|PLUGIN)-[A-Z\d-]{0,32}1|age-secret-key-(?:pq-)?1[a-z\d]{20}/,
  // A token of Vault, and a JSON web token.
  /^\s*(?:Bearer +)?(?:hv[sbr]\.[\w-]{20,}|[sb]\.[A-Za-z\d]{24,}(?:\.\w{5,6})?|eyJ[\w-]+\.[\w-]+\.[\w-]*)\s*$/,
  // Base64: a PEM file as a kubeconfig holds it, or anything with padding.
  /^\s*(?:LS0tLS1CRUdJTi|[A-Za-z\d+/]{22,}==?\s*$)/,
];

/** Whether a word is plainly a key or a token. */
export function looksLikeSecret(word: string): boolean {
  return SECRET_FORMS.some((form) => form.test(word));
}

/** The form of the tokens of Consul and Nomad. */
const UUID = /^\s*[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\s*$/i;

/** The same, for the value of a flag or a key of a profile. Only where a token is wanted is a UUID taken for one. */
export function looksLikeSecretFor(name: string, value: string): boolean {
  return looksLikeSecret(value) || (name.endsWith('token-file') && UUID.test(value));
}

/** Applies `hideSecrets` to every string in a JSON value. */
export function hideSecretsIn<T>(value: T): T {
  return mapStrings(value, hideSecrets);
}

/** Hides the password in an endpoint, whatever characters it has, or a token that is given in place of the user. */
export function hideCredentials(endpoint: string): string {
  return endpoint.startsWith('unix:') ? endpoint : endpoint.replace(/^([a-z]+:\/\/)?([^:@]*:)?.*@/is, `$1$2${HIDDEN}@`);
}

/** Removes `user:password@` from an endpoint. */
export function withoutCredentials(endpoint: string): string {
  return endpoint.startsWith('unix:') ? endpoint : endpoint.replace(/^([a-z]+:\/\/)?.*@/is, '$1');
}
