/**
 * Everything that a model service has written. A folder's content is its last write, and each write names the content
 * that it changed, so the writes form a tree. Those outside the running service's branch are lost.
 */

export interface Write {
  readonly id: number;
  readonly parent: number | null;
  readonly node: string;
  readonly atMs: number;
}

export class History {
  readonly #writes: Write[] = [];
  /** The writes that may be lost: a crash followed them closely, or the owner has replaced or deleted them. */
  readonly #excused = new Set<Write>();

  /** Returns the new content. */
  write(parent: number | null, node: string, atMs: number): number {
    return this.#writes.push({ id: this.#writes.length, parent, node, atMs }) - 1;
  }

  #branch(content: number | null): Write[] {
    const branch: Write[] = [];
    for (let write = this.#writes[content ?? -1]; write; write = this.#writes[write.parent ?? -1])
      branch.push(write);
    return branch;
  }

  /** Excuses the writes from `sinceMs` on that `content` has and `saved` lacks. */
  excuse(content: number | null, saved: number | null, sinceMs = 0): void {
    const kept = new Set(this.#branch(saved));
    for (const write of this.#branch(content))
      if (!kept.has(write) && write.atMs >= sinceMs) this.#excused.add(write);
  }

  includes(content: number | null, id: number): boolean {
    return this.#branch(content).some((write) => write.id === id);
  }

  /** Withdraws the excuse of this write. */
  insist(id: number): void {
    this.#excused.delete(this.#writes[id] as Write);
  }

  /** The oldest write that is neither excused nor in one of these contents. */
  findLost(contents: readonly (number | null)[]): Write | undefined {
    const kept = new Set(contents.flatMap((content) => this.#branch(content)));
    return this.#writes.find((write) => !kept.has(write) && !this.#excused.has(write));
  }
}
