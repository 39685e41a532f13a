/**
 * Reconciles one server's tc faults on one network device. Servers of several clusters may share the device: each has
 * its own bands under a common root qdisc, and the last one removes the root.
 *
 * Invariant: another program's root qdisc and another server's bands are never modified.
 */

import type { Logger } from 'bramble';
import { CLIENTS } from '../../core/base/faults.ts';
import type { NetworkFault, NetworkTarget } from './guard-protocol.ts';
import {
  addLeaf,
  addRoot,
  chooseBand,
  LEAF_BANDS,
  type Leaf,
  planLeaves,
  removeBand,
  tagOf,
} from './plan/netem.ts';
import { type Band, parseTree, type Tree } from './plan/tc-tree.ts';
import type { runTool } from './run-tool.ts';

/** The datagrams that a leaf has passed and dropped since the previous reconciliation, or why it does not exist. */
export interface LeafOutcome extends Pick<Leaf, 'faultIds' | 'peers'> {
  readonly packets?: number;
  readonly drops?: number;
  readonly problem?: string;
}

/** tc errors which prove that none of our qdiscs exists. Other errors, such as a timeout, prove nothing. */
const NO_QDISC_ERRORS = /Cannot find device|it is not installed/;
/** Another cluster's agent may take a band, or remove the root, between a reading and a command. */
const ATTEMPTS_MAX = 3;

const keyOf = ({ filters, police, netem }: Leaf): string => JSON.stringify([filters, police, netem]);

export class TcDevice {
  readonly #device: string;
  readonly #server: Pick<NetworkTarget, 'owner' | 'port'>;
  readonly #logger: Logger;
  readonly #run: typeof runTool;
  /** How the kernel lists each leaf that was written. It rounds values, so a listing cannot be compared with a plan. */
  #written = new Map<string, Band>();

  constructor(device: string, server: NetworkTarget, logger: Logger, run: typeof runTool) {
    this.#device = device;
    this.#server = server;
    this.#logger = logger;
    this.#run = run;
  }

  async reconcile(faults: readonly NetworkFault[]): Promise<LeafOutcome[]> {
    const own = faults.filter(({ target }) => target.owner === this.#server.owner);
    const { leaves, refused } = planLeaves(own, this.#device);
    const before = this.#written;
    let tree = await this.#prune(await this.#read(), leaves);
    const outcomes: LeafOutcome[] = [...refused];
    for (const leaf of leaves) {
      const key = keyOf(leaf);
      const [previous, current] = [before.get(key), this.#written.get(key)];
      if (previous !== undefined && current !== undefined) {
        const increase = (name: 'packets' | 'drops') => Math.max(0, current[name] - previous[name]);
        outcomes.push({ ...leaf, packets: increase('packets'), drops: increase('drops') });
        continue;
      }
      if (previous !== undefined)
        this.#logger.log('warn', 'restoring a qdisc that another program changed', { device: this.#device });
      let problem = '';
      for (let attempt = 0; attempt < ATTEMPTS_MAX && !this.#written.has(key); attempt++) {
        if (tree.root === 'other') {
          problem = `${this.#device} has a queueing discipline that bramble did not create and will not replace; see: tc qdisc show dev ${this.#device}`;
          break;
        }
        // A kernel without act_police cannot drop IP fragments, but can still apply the fault to all other datagrams.
        const dropsIpFragments = attempt < ATTEMPTS_MAX - 1;
        tree = await this.#add(tree, leaf, { leaves, dropsIpFragments }).catch(async (error: Error) => {
          problem = `${error.message}${tree.isShared ? ` (another cluster has faults on ${this.#device})` : ''}`;
          return this.#prune(await this.#read(), leaves);
        });
      }
      outcomes.push(this.#written.has(key) ? leaf : { ...leaf, problem });
    }
    if (tree.root === 'bramble' && this.#written.size === 0 && !tree.isShared)
      await this.#run('tc', ['qdisc', 'del', 'dev', this.#device, 'root']);
    return outcomes;
  }

  async #read(): Promise<Tree> {
    const show = (...args: string[]): Promise<string> =>
      this.#run('tc', [...args, 'show', 'dev', this.#device]).catch((error: Error) => {
        if (NO_QDISC_ERRORS.test(error.message)) return '';
        throw error;
      });
    return parseTree(await show('-s', 'qdisc'), await show('filter'), this.#server);
  }

  /** Removes each band of this server that is not an unchanged leaf of the plan. */
  async #prune(tree: Tree, leaves: readonly Leaf[]): Promise<Tree> {
    const intact = new Map<string, Band>();
    const commands: string[][] = [];
    for (const band of tree.own) {
      const key = leaves.map(keyOf).find((each) => this.#written.get(each)?.content === band.content);
      if (key === undefined) commands.push(...removeBand(this.#device, band));
      else intact.set(key, band);
    }
    this.#written = intact;
    return commands.length === 0 ? tree : this.#change(commands);
  }

  async #add(
    tree: Tree,
    leaf: Leaf,
    { leaves, dropsIpFragments }: { readonly leaves: readonly Leaf[]; readonly dropsIpFragments: boolean },
  ): Promise<Tree> {
    const clientLeaf = leaves.find(({ peers }) => peers.includes(CLIENTS));
    const number = chooseBand(leaf, {
      free: tree.free,
      ofPeers: tree.own.map((band) => band.number),
      ofClients: clientLeaf && this.#written.get(keyOf(clientLeaf))?.number,
    });
    if (number === undefined)
      throw new Error(`tc supports faults on at most ${LEAF_BANDS.length} links of ${this.#device}`);
    const after = await this.#change([
      ...(tree.root === 'none' ? [addRoot(this.#device)] : []),
      ...addLeaf(this.#device, leaf, { band: number, tag: tagOf(this.#server) }, dropsIpFragments),
    ]);
    const band = after.own.find((candidate) => candidate.number === number);
    if (!band?.hasQdisc || band.preferences.length === 0)
      throw new Error(`another program removed the qdisc from ${this.#device}`);
    this.#written.set(keyOf(leaf), band);
    if (!dropsIpFragments)
      this.#logger.log('warn', 'large datagrams bypass this fault; is act_police missing?', {
        device: this.#device,
      });
    return after;
  }

  async #change(commands: readonly string[][]): Promise<Tree> {
    await this.#run('tc', ['-batch', '-'], commands.map((args) => `${args.join(' ')}\n`).join(''));
    return this.#read();
  }
}
