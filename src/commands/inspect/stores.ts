import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { STORES } from '../../engine/products/index.ts';

interface Stores {
  stores: { store: string; title: string; looksFor: string[] }[];
}

export default class InspectStores extends BaseCommand<Stores> {
  static override summary = 'List the data formats that can be read';
  static override description = `For each format, shows the products and versions that write it and the files that
identify it.`;
  static override examples = ['', '--json'];
  static override commonFlags = ['json'];

  protected async execute(): Promise<Answer<Stores>> {
    await this.parse(InspectStores);
    const stores = STORES.map(({ name, reading }) => ({
      store: name,
      title: reading.title,
      looksFor: [...reading.looksFor],
    }));
    return {
      data: { stores },
      *screen(style) {
        yield `${style.strong('STORES')}  ${stores.length} can be read`;
        for (const store of stores) {
          yield `  ${style.strong(store.store)}  ${store.title}`;
          for (const name of store.looksFor) yield `    ${name}`;
        }
      },
    };
  }
}
