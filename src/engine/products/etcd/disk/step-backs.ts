/** Combines segment and offset into one safe integer, which orders records across segments. */
export function filePosition(ordinal: number, offset: number): number {
  return ordinal * 2 ** 40 + offset;
}

/**
 * Records where the log steps back. An entry whose index is not above the last one replaces that index and drops all
 * later ones (etcd's ReadAll). So an entry is effective if no later step goes back to its index or below. Only steps
 * that no later step covers are kept, which are few however long the log is.
 */
export class StepBacks {
  private readonly positions: number[] = [];
  private readonly indexes: number[] = [];

  get any(): boolean {
    return this.positions.length > 0;
  }

  add(position: number, index: number): void {
    while (this.indexes.length > 0 && (this.indexes.at(-1) as number) >= index) {
      this.indexes.pop();
      this.positions.pop();
    }
    this.positions.push(position);
    this.indexes.push(index);
  }

  /** Whether the entry `index` stored at `position` is still part of the log. */
  keeps(position: number, index: number): boolean {
    // Indexes rise with positions, so the first step after the entry goes back the furthest.
    let low = 0;
    let high = this.positions.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.positions[middle] as number) > position) high = middle;
      else low = middle + 1;
    }
    return low === this.positions.length || index < (this.indexes[low] as number);
  }
}
