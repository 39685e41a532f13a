/** The parts of a service that a node has set up. set-ups.ts has the whole record, which a browser cannot load. */

export const PARTS = ['unit', 'container', 'command', 'folder'] as const;
export type Part = (typeof PARTS)[number];

/** How a node has set up the service that runs under the lock `name`. It has nothing private. */
export interface SetUpFacts {
  readonly name: string;
  readonly node: string;
  /** The state of bramble's own unit; `none` for a process that was started in another way. */
  readonly unit: 'enabled' | 'disabled' | 'none';
  readonly parts: readonly Part[];
}
