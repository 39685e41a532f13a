/**
 * Reads the facts for `decideStart` (start-decision.ts) after a grant, and passes the lock on if that says so.
 *
 * Invariants:
 * - All reads begin at once. Only a last holder that has not saved costs further round trips.
 * - The folder's term begins only after the stop and the claim of a rescue are known.
 */

import type { FolderResource } from './folder-resource.ts';
import type { Membership } from './membership.ts';
import type { MissingFolder } from './missing-folder.ts';
import type { MoveRequests } from './move-request.ts';
import { briefly } from './pause.ts';
import type { Placement } from './placement.ts';
import type { Primary } from './primary.ts';
import type { Rescue } from './rescue.ts';
import type { RescueClaims } from './rescue-claims.ts';
import type { Site, Term } from './resource.ts';
import {
  decideStart,
  type GrantFacts,
  type OwnerClaim,
  ownerChoice,
  type StartDecision,
} from './start-decision.ts';
import type { Stops } from './stops.ts';

/** Where the facts come from. Each is null if this candidate does not have it. */
export interface Sources {
  readonly stops: Stops | null;
  readonly rescue: Rescue | null;
  readonly rescueClaims: RescueClaims | null;
  readonly moves: MoveRequests;
  readonly folder: FolderResource | null;
  readonly missingFolder: MissingFolder | null;
  readonly membership: Membership | null;
  /** A dependent has the first, and any other service the second. */
  readonly primary: Primary | null;
  readonly placement: Placement | null;
}

/** What the owner has decided for this node, as far as it knows. */
export const choiceOf = ({ stops, rescue }: Sources): OwnerClaim | undefined =>
  ownerChoice(rescue?.isActive === true, stops?.place ?? 'none');

/** The admission of one term. */
export class Admission {
  readonly #site: Site;
  readonly #sources: Sources;
  readonly #term: Term;
  /** Aborted when the node leaves the state `starting`. */
  readonly #signal: AbortSignal;
  #facts: GrantFacts = {
    isRescuingHere: false,
    isRescuedElsewhere: false,
    stop: 'none',
    isMovingElsewhere: false,
    lastHolder: 'none',
    lacksFolder: false,
    isComplete: false,
    isUnfit: false,
    lacksPrimary: false,
    hasBetterStandby: false,
    owesSave: false,
  };

  constructor(site: Site, sources: Sources, term: Term, signal: AbortSignal) {
    this.#site = site;
    this.#sources = sources;
    this.#term = term;
    this.#signal = signal;
  }

  /** With `pass-on`, the term has already ended. */
  async run(isUnfit: boolean): Promise<StartDecision> {
    const ownerDecisions = Promise.all([this.#readStop(), this.#readRescueClaim()]);
    // A move is only a wish, so an outage holds the start up briefly at most. A late response still counts.
    const move = briefly(this.#site, this.#readMove());
    // So is a better node for its group, which this node can still hand over to later.
    const { folder, primary, placement } = this.#sources;
    let hasBetterStandby = false;
    const search = placement?.hasBetterStandby(this.#signal).then((isFound) => (hasBetterStandby = isFound));
    const group = search && briefly(this.#site, search);
    await Promise.all([ownerDecisions, move, group, this.#readLastHolder(ownerDecisions), this.#readSave()]);
    return this.#learn({
      isComplete: true,
      isUnfit,
      lacksPrimary: primary?.isUp === false,
      hasBetterStandby,
      owesSave: folder?.owesSave === true,
    });
  }

  /** A rescue can end at any moment. */
  #decide(news: Partial<GrantFacts>): StartDecision {
    return decideStart({ ...this.#facts, ...news, isRescuingHere: choiceOf(this.#sources) === 'rescue' });
  }

  #learn(news: Partial<GrantFacts>): StartDecision {
    const decision = this.#decide(news);
    this.#facts = { ...this.#facts, ...news };
    if (decision.type === 'pass-on' && !this.#signal.aborted)
      this.#term.end({ reason: decision.reason === 'better-node' ? decision.reason : 'deferred' });
    return decision;
  }

  async #readStop(): Promise<void> {
    const { stops } = this.#sources;
    if (stops === null) return;
    await stops.readAsHolder(this.#term, this.#signal);
    if (choiceOf(this.#sources) === 'rescue') await stops.endForRescue(this.#term);
    this.#learn({ stop: stops.place });
  }

  /** A rescuing node would only find its own claim. */
  async #readRescueClaim(): Promise<void> {
    const { rescueClaims } = this.#sources;
    if (rescueClaims === null || choiceOf(this.#sources) === 'rescue') return;
    this.#learn({ isRescuedElsewhere: await rescueClaims.awaitClaim(this.#signal) });
  }

  async #readMove(): Promise<void> {
    this.#learn({ isMovingElsewhere: await this.#sources.moves.isForAnother(this.#term.lock, this.#signal) });
  }

  async #readSave(): Promise<void> {
    const { missingFolder } = this.#sources;
    if (missingFolder !== null) this.#learn({ lacksFolder: await missingFolder.readAsHolder(this.#signal) });
  }

  async #readLastHolder(ownerDecisions: Promise<unknown>): Promise<void> {
    const { folder } = this.#sources;
    if (folder === null) return;
    const { precedence } = folder;
    const { lock } = this.#term;
    const absentee = await precedence.findAbsentee(await folder.lastTerm(), this.#signal);
    await ownerDecisions;
    // The last holder is worth its round trips only if it can change the decision.
    if (absentee !== null && !this.#signal.aborted && this.#wouldWaitFor('expected')) {
      const lastHolder = await precedence.examine(absentee, this.#signal);
      if (this.#wouldWaitFor(lastHolder)) await precedence.beginWait(absentee, lock);
      else await precedence.passOver(absentee, lastHolder, lock);
      this.#learn({ lastHolder });
    }
    if (!this.#signal.aborted) folder.beginTerm(this.#term);
  }

  #wouldWaitFor(lastHolder: GrantFacts['lastHolder']): boolean {
    return this.#decide({ lastHolder }).reason === 'last-holder';
  }
}
