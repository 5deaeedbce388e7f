import type { ObjectStore } from './object-store.ts';

const MOST_FOLDERS = 20;

/** The folders directly below a place that are repositories. It reads a few names for each, whatever they hold. */
export async function findRepositoriesBelow(store: ObjectStore): Promise<string[]> {
  const first = async (folder: string, after = ''): Promise<string | undefined> => {
    for await (const { name } of store.list(folder, after, { pageSize: 1 })) return name;
    return undefined;
  };
  const found: string[] = [];
  for (let name = await first(''), left = MOST_FOLDERS; name !== undefined && left > 0; left -= 1) {
    const [folder = '', inside] = name.split('/');
    if (inside !== undefined && (await first(`${folder}/snapshots`)) !== undefined) found.push(folder);
    // The digit 0 follows the slash.
    name = await first('', inside === undefined ? name : `${folder}0`);
  }
  return found;
}
