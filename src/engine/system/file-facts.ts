/** What a name stands for; links are not followed. */
export interface FileFacts {
  readonly kind: 'file' | 'directory' | 'link' | 'other';
  readonly bytes: number;
  /** What lies on the disk, holes left out. */
  readonly allocatedBytes: number;
  /** Permission bits, without the kind. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly mtimeNs: bigint;
  /** When content, names, owner or mode changed last; left out where that is not known. */
  readonly ctimeNs?: bigint;
  readonly device: number;
  readonly inode: number;
}
