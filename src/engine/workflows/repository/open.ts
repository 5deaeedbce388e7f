import { UsageError } from '../../errors.ts';
import { findObjectStoreScheme, type ObjectStoreScheme } from '../../model/repository-location.ts';
import { parseHostPath } from '../../sites/paths/host-path.ts';
import { refuseMistypedDirectory } from './directory-name.ts';
import { DirectoryStore } from './directory-store.ts';
import type { ObjectStore } from './object-store.ts';

const OBJECT_STORES: Record<ObjectStoreScheme, (location: string, env: NodeJS.ProcessEnv) => Promise<ObjectStore>> = {
  s3: async (location, env) => (await import('./s3/store.ts')).S3Store.open(location, env),
};

export async function openRepository(location: string, env = process.env): Promise<ObjectStore> {
  const scheme = findObjectStoreScheme(location);
  if (scheme !== null) return OBJECT_STORES[scheme](location, env);
  if (location !== '' && parseHostPath(location) === null) {
    refuseMistypedDirectory(location);
    return new DirectoryStore(location);
  }
  throw new UsageError(
    '--repo takes a directory on this machine, or s3://bucket/prefix',
    'For another S3 server than that of AWS, set AWS_ENDPOINT_URL',
  );
}
