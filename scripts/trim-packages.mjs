// Keeps unused parts of packages out of a bundle.

export const trimPackages = {
  name: 'trim-packages',
  setup({ onResolve, onLoad, resolve }) {
    // For Node, esbuild takes the CommonJS build of the AWS SDK, from which it can leave nothing out.
    onResolve({ filter: /^@(?:aws-sdk|smithy)\/[^/]+$/ }, async ({ path, kind, resolveDir }) => {
      const found = await resolve(`${path}/dist-es/index.js`, { kind, resolveDir });
      // A package with a map of exports forbids that path, and names its ES modules by itself.
      return found.errors.length === 0 ? found : undefined;
    });
    // The proxy agent would look for this native package only for a login with Kerberos, which the tool does not offer.
    onResolve({ filter: /^kerberos$/ }, ({ path }) => ({ path, namespace: 'absent' }));
    onLoad({ filter: /./, namespace: 'absent' }, () => ({ contents: '' }));
  },
};
