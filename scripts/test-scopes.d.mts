export const LONG: readonly RegExp[];
export const SLOW: readonly RegExp[];
export const LONGEST: readonly RegExp[];
export function allTestFiles(): string[];
export function filesOf(scope: 'quick' | 'slow' | 'hosts'): string[];
export function hasLongCases(file: string): boolean;
