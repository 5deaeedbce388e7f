// Stands in for cli/frame/licences.ts. The executable also contains Node and the native modules, and has their notices.
import { getAsset } from 'node:sea';

export function readLicences(): string {
  return getAsset('licences.txt', 'utf8');
}
