import { permissionError } from '../system/permission.ts';
import { watchDenied } from './denied-files.ts';

/**
 * What `read` gives, unless this user was not allowed to read something of it: then what was read says nothing about
 * the data.
 * @throws {PermissionError} Names the first file or directory in the way and who may read it.
 */
export function readPermitted<T>(read: () => T): T {
  const { denied, result } = watchDenied(read);
  const [first] = denied.filter((file) => !file.split('/').includes('lost+found'));
  if (first !== undefined) throw permissionError(first);
  return result();
}
