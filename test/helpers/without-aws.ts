/** No server listens on this port, so a request that is sent there goes nowhere. */
const NOWHERE = 'http://127.0.0.1:1';

/** These settings keep the tool away from AWS, from the machine's metadata service and from the user's `~/.aws`. */
export const WITHOUT_AWS = {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_EC2_METADATA_SERVICE_ENDPOINT: NOWHERE,
  AWS_ENDPOINT_URL: NOWHERE,
  AWS_ENDPOINT_URL_STS: NOWHERE,
  AWS_CONFIG_FILE: '/nonexistent/aws/config',
  AWS_SHARED_CREDENTIALS_FILE: '/nonexistent/aws/credentials',
} as const;

// Mocha and the helpers that run the tool load this file, so it applies to every test and to what a test starts.
for (const name of Object.keys(process.env)) if (/^(?:AWS|RAFT_INSPECTOR_S3)_/.test(name)) delete process.env[name];
Object.assign(process.env, WITHOUT_AWS);
