import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ensureBuilt, ROOT } from '../helpers/cli.ts';

/** The bundler names the source of each piece in a comment. */
const SDK = /^\/\/ .*node_modules\/(?:@aws-sdk|@smithy|https-proxy-agent)\//m;

describe('the AWS SDK', () => {
  it('is loaded with no command, and not with the code that opens a directory', () => {
    ensureBuilt();
    const dist = path.join(ROOT, 'dist');
    const files = fs.readdirSync(dist, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.js'));
    const texts = new Map(files.map((file) => [file, fs.readFileSync(path.join(dist, file), 'utf8')]));
    const opens = files.filter((file) =>
      /^\/\/ src\/.*\/repository\/(?:open|destination)\.ts$/m.test(texts.get(file)!),
    );
    const loaded = new Set([
      ...files.filter((file) => /^(?:commands|engine)\/|^cli\/(?!reading)/.test(file)),
      ...opens,
    ]);
    for (const file of loaded)
      for (const [, target] of texts.get(file)!.matchAll(/^(?:import|import .* from|\} from) "(\.[^"]+)";$/gm))
        loaded.add(path.join(path.dirname(file), target!));
    const holders = files.filter((file) => SDK.test(texts.get(file)!));
    assert.ok(opens.length > 0 && holders.length > 0 && loaded.size > 200);
    assert.deepEqual(
      holders.filter((file) => loaded.has(file)),
      [],
    );
  });
});
