import { UnreachableError } from '../../errors.ts';
import { UNFINISHED } from '../repository/directory-store.ts';
import type { Chunks, ObjectStore } from '../repository/object-store.ts';
import { parseSegment } from '../repository/segment.ts';

/** The number of uploads of the log that succeed. */
const WHOLE_UPLOADS = 3;

/**
 * The repository as the shipper of a drill sees it. The shipper is cut off at the worst moment, when an upload has
 * taken all its time but has not appeared yet. A random moment would make the measured loss a matter of luck.
 */
export class DrillRepository implements ObjectStore {
  readonly location: string;
  isCutOff = false;
  private uploads = 0;
  private readonly written = new Map<string, Promise<void>>();

  constructor(private readonly store: ObjectStore) {
    this.location = store.location;
  }

  readonly list: ObjectStore['list'] = (folder, after) => this.store.list(folder, after);
  readonly get: ObjectStore['get'] = (name) => this.store.get(name);
  readonly remove: ObjectStore['remove'] = (names) => this.store.remove(names);

  async put(name: string, content: Chunks): Promise<void> {
    if (this.isCutOff) throw new UnreachableError('the shipper of the drill is gone', 'Run the drill again');
    const isLast = parseSegment({ name, bytes: 0 }) !== null && ++this.uploads > WHOLE_UPLOADS;
    const storedName = isLast ? `${UNFINISHED}/lost-upload` : name;
    const upload = this.store.put(storedName, content);
    this.written.set(storedName, upload);
    await upload;
    this.isCutOff ||= isLast;
  }

  /** Removes the objects that the shipper wrote, and no others. */
  async clear(): Promise<void> {
    this.isCutOff = true;
    await Promise.allSettled(this.written.values());
    for (const name of this.written.keys()) await this.store.remove([name]);
  }
}
