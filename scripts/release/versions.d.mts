export function findOtherVersions(root: string): string[];
