/**
 * The keys in which each node records how it has set up a service, which are a stored format
 * (docs/internals/recipes.md).
 */

import { utf8 } from '../../core/base/bytes.ts';
import { crc32c } from '../../core/base/crc32c.ts';
import { INTERNAL_PREFIX } from '../../core/client/recipes/layout.ts';
import type { SetUpFacts } from './parts.ts';

export const SET_UPS_PREFIX = `${INTERNAL_PREFIX}set-ups/`;

export type Texts = Readonly<Record<string, string>>;

/** What a unit or a container runs with. */
export interface Installation {
  /** Such as `package mosquitto 2.0.21-1`. Empty if the unit belongs to no package. */
  readonly version: string;
  /**
   * This node's version of the package of the holder's main process, by its name, if that is another package. Empty if
   * it is not installed. Absent in records written before 0.15.0.
   */
  readonly packages?: Texts | undefined;
  /** Equal images have the same, even if their ids differ. Absent in records written before 0.15.0. */
  readonly contentId?: string | undefined;
  /** A digest of each of its own files and folders in /etc. */
  readonly paths: Texts;
  /** A digest of each file in those, unless they are too many. */
  readonly files?: Texts | undefined;
}

export interface SetUpRecord extends Pick<SetUpFacts, 'node' | 'unit'> {
  /** By the name of their flag. An unset one is empty, and one that the node's release lacks is absent. */
  readonly settings: Texts;
  /** Likewise, the digests of the settings that may contain a password. */
  readonly digests: Texts;
  /** Only digests that were made with the same encryption key can be compared. */
  readonly keyId: string;
  readonly installation?: Installation | undefined;
}

/** `name` is the lock's. */
export type SetUp = SetUpRecord & SetUpFacts;

/** The key in which a holder names the package of its main process, which a standby could not find by itself. */
export const mainPackageKey = (lock: string): string => `${INTERNAL_PREFIX}main-packages/${lock}`;

export const setUpPrefix = (lock: string): string => `${SET_UPS_PREFIX}${lock}@`;
export const setUpKey = (lock: string, node: string): string =>
  setUpPrefix(lock) + crc32c(utf8(node)).toString(16);
