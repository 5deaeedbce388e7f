import type { Reply } from './route.ts';

const MAX_BYTES = 32 * 1024 * 1024;
/** What a reply costs beside its text, so that many empty ones count too. */
const OVERHEAD_BYTES = 512;

/** A reply whose body is JSON text already. */
export interface Rendered extends Reply {
  readonly index: number;
  readonly body: Buffer;
  /** Other queries whose answers the body holds. The caller needs the right to each of them. */
  readonly reveals?: readonly Uint8Array[];
}

/** Cached replies, by the mark that invalidates them. Each is rendered once for all callers. */
export class ReplyCache {
  /** The oldest first. */
  private readonly byMark = new Map<string, { readonly replies: Map<string, Promise<Rendered>>; bytes: number }>();
  private bytes = 0;

  get(mark: string, key: string, render: () => Promise<Rendered>): Promise<Rendered> {
    const group = this.byMark.get(mark) ?? { replies: new Map<string, Promise<Rendered>>(), bytes: 0 };
    const known = group.replies.get(key);
    if (known !== undefined) return known;
    const reply = render();
    group.replies.set(key, reply);
    this.byMark.set(mark, group);
    reply.then(
      ({ body, reveals = [] }) => {
        if (this.byMark.get(mark) !== group) return;
        const bytes = body.length + key.length + OVERHEAD_BYTES * (1 + reveals.length);
        group.bytes += bytes;
        this.bytes += bytes;
        this.shrink();
      },
      () => this.drop(mark),
    );
    return reply;
  }

  drop(mark: string): void {
    this.bytes -= this.byMark.get(mark)?.bytes ?? 0;
    this.byMark.delete(mark);
  }

  clear(): void {
    this.byMark.clear();
    this.bytes = 0;
  }

  private shrink(): void {
    for (const mark of this.byMark.keys()) {
      if (this.bytes <= MAX_BYTES) return;
      this.drop(mark);
    }
  }
}
