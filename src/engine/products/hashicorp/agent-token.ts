// The token with which a Consul server registers itself. One that was set through the API exists only on its disk.
import type { ServerDescription } from '../../live/join-rules.ts';
import type { ConfigurationDocument, Settings } from '../../model/host-rules.ts';
import { records } from './listener.ts';

const TOKEN_FILE = 'acl-tokens.json';
/** Set if the settings name a token that the agent can use. The token itself is not kept. */
const IS_CONFIGURED = 'acl.has-agent-token';

export function addAgentTokenSetting(settings: Settings, { content }: ConfigurationDocument): void {
  const blocks = records(content['acl']).flatMap((acl) => records(acl['tokens']));
  const tokens = blocks.flatMap((block) => [block['agent'], block['default']]);
  if ([...tokens, content['acl_agent_token'], content['acl_token']].some(Boolean)) settings.set(IS_CONFIGURED, 'true');
}

export async function describeLostAgentToken(server: ServerDescription): Promise<string | null> {
  const { host, settings } = server;
  const isKeptOnDisk =
    settings.get('acl.enabled') === 'true' &&
    settings.get('acl.default-policy') === 'deny' &&
    settings.get('acl.enable-token-persistence') === 'true' &&
    !settings.has(IS_CONFIGURED);
  if (!isKeptOnDisk || (await server.readFile(`${settings.get('data-dir')}/${TOKEN_FILE}`)) !== null) return null;
  return (
    `${host} has no agent token, because ${TOKEN_FILE} is not in its data directory. It can vote, but cannot update ` +
    'its own entry in the catalog. Once it has joined, run "consul acl set-agent-token agent <token>" there.'
  );
}
