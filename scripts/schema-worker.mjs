// The gateway's validation thread as one script. The builds carry it as text, so that it needs no file of its own in the
// rescue executable, or in a service that bundles the library.
import { build } from 'esbuild';

/** Returns the `define` that holds the script, and the files that went into it. */
export async function bundleSchemaWorker(root) {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: ['src/engine/raft/gateway/schema-worker.ts'],
    bundle: true,
    write: false,
    metafile: true,
    format: 'cjs',
    platform: 'node',
    target: 'node20.19',
    minify: true,
    legalComments: 'none',
  });
  return { define: { __RAFT_INSPECTOR_SCHEMA_WORKER__: JSON.stringify(outputFiles[0].text) }, inputs: metafile.inputs };
}
