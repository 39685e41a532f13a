/** Named monotonic counters of refusals, drops and other events. The status and the metrics report them. */

export class Counters {
  readonly #values = new Map<string, number>();
  readonly #kinds = new Map<string, Counters>();

  add(name: string, count = 1): void {
    this.#values.set(name, (this.#values.get(name) ?? 0) + count);
  }

  /**
   * Increments the counter `FAMILY.KIND`. Only `entries` builds that name, because concatenating it costs ten times as
   * much as the increment.
   */
  addKind(family: string, kind: string): void {
    let kinds = this.#kinds.get(family);
    if (kinds === undefined) this.#kinds.set(family, (kinds = new Counters()));
    kinds.add(kind);
  }

  /** All counters, sorted by name. */
  entries(): { readonly name: string; readonly value: number }[] {
    const entries = [...this.#values].map(([name, value]) => ({ name, value }));
    for (const [family, kinds] of this.#kinds) {
      for (const { name, value } of kinds.entries()) entries.push({ name: `${family}.${name}`, value });
    }
    return entries.sort((a, b) => (a.name < b.name ? -1 : 1));
  }
}
