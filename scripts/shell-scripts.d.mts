export function inlineShellScripts(root: string): Record<string, string>;
