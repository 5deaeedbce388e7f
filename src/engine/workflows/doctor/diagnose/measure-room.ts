import path from 'node:path';
import { unlessFailed } from '../../../live/failures.ts';
import { shellCommand } from '../../../model/command.ts';
import { listData } from '../../../sites/data/listing.ts';
import { isMainFile } from '../../../sites/data/shape.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { commandOn } from '../../../sites/transports.ts';
import { parentOf } from '../../../system/scope.ts';
import type { Cure } from '../cluster/maintenance.ts';
import type { MemberRoom } from '../cluster/room.ts';
import type { HostFindings } from './facts.ts';

/** Looks at the disks of the members that are to be defragmented. One that cannot be read is left out. */
export async function measureRooms(
  cures: readonly Cure[],
  hostFindings: readonly HostFindings[],
  servers: readonly HostServer[],
): Promise<MemberRoom[]> {
  const measure = async (cure: Cure): Promise<MemberRoom[]> => {
    if (cure.kind !== 'defragment') return [];
    const name = hostFindings.find(({ member }) => member?.id === cure.member)?.host;
    const server = servers.find(({ host }) => host.name === name);
    const listing = server === undefined ? null : await unlessFailed(listData(server.data));
    const main = listing?.files.find((file) => isMainFile(file.path));
    const directory = main && listing?.directories.find((each) => each.path === parentOf(main.path));
    if (server === undefined || listing === null || directory === undefined) return [];
    const leftovers = listing.files
      .filter((file) => server.product.health.defragmentCopy?.test(path.posix.basename(file.path)) === true)
      .map(({ source, allocatedBytes }) => ({
        file: source,
        bytes: allocatedBytes,
        remove: commandOn(server.host.target, shellCommand('rm', source)),
      }));
    return [{ member: cure.member, freeBytes: directory.freeBytes, leftovers }];
  };
  return (await Promise.all(cures.map(measure))).flat();
}
