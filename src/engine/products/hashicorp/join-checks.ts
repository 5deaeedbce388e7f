// Finds settings with which a server starts, but cannot join the others.
import { isLoopback } from '../../live/client-listener.ts';
import { BAD_SETTINGS } from '../../model/causes.ts';
import { causedBy, type DoctorCheck, warning } from '../../model/doctor-check.ts';
import { firstSetting, splitItems } from '../../model/host-rules.ts';
import { hostOf } from '../../system/route.ts';
import { ADVERTISES_LOOPBACK } from './causes.ts';
import { PATH_AS_PEM, repeatedBlocks } from './listener.ts';
import type { HashicorpKind } from './live/api.ts';

/** For each address that the other servers use, the settings that give it. The first one that is set counts. */
const ADVERTISED: Readonly<Record<HashicorpKind, readonly string[][]>> = {
  consul: [['advertise', 'advertise-addr', 'bind', 'bind-addr']],
  nomad: ['rpc', 'serf'].map((name) => [`advertise.${name}`, `addresses.${name}`, 'bind', 'bind-addr']),
  vault: [['cluster-addr']],
};

/** @param isBlank Whether the server has never joined. Vault uses retry_join only until then. */
export function judgeJoinSettings(
  kind: HashicorpKind,
  settings: ReadonlyMap<string, string>,
  isBlank: boolean,
): DoctorCheck[] {
  const joins = repeatedBlocks(settings, 'joins').map((block) => block.get('leader_api_addr') ?? '');
  const hosts = [...joins, ...splitItems(settings.get('retry-join'))].map(hostOf);
  // A single server may name itself, and needs no address that others reach.
  const hasOthers = new Set(hosts.filter((host) => host !== '' && !isLoopback(host))).size > 1;
  const names = ADVERTISED[kind].find((each) => hasOthers && isLoopback(hostOf(firstSetting(settings, ...each) ?? '')));
  if (names !== undefined) {
    const detail = `${names.find((name) => settings.has(name))} is ${firstSetting(settings, ...names)}, but it joins other machines`;
    return [causedBy(ADVERTISES_LOOPBACK, warning('settings', detail, ADVERTISES_LOOPBACK.repair))];
  }
  const key = settings.get(PATH_AS_PEM);
  if (key === undefined) return [];
  const detail = `${key} in retry_join names a file, but has to hold the PEM text itself`;
  const check = warning('settings', detail, `Rename ${key} to ${key}_file, and restart the server`);
  return [isBlank ? causedBy(BAD_SETTINGS, check) : check];
}
