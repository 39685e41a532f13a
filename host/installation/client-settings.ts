/** The part of a node's model that every client command needs. It imports little, so that those commands start quickly. */

import { accessSync, constants, existsSync } from 'node:fs';
import { join } from 'node:path';
import { readUserBytes } from '../../core/node/user-file.ts';
import { parseEnvironmentFile } from './environment-file.ts';
import { CONFIG_FOLDER } from './paths.ts';

export class ClientSettings {
  readonly #folder: string;

  constructor(folder = CONFIG_FOLDER) {
    this.#folder = folder;
  }

  /** The file that a client command parses as its flags. */
  get path(): string {
    return join(this.#folder, 'client.json');
  }

  exist(): boolean {
    return existsSync(this.path);
  }

  /** Whether the client key is there, but not for this user. */
  isKeyForbidden(): boolean {
    try {
      accessSync(join(this.#folder, 'client.key'), constants.R_OK);
      return false;
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === 'EACCES';
    }
  }

  /** The name that `init` or `join` has saved for this node's clients, or null. systemd reads the same file for units. */
  name(): string | null {
    try {
      // Like systemd, this accepts any bytes in a comment.
      const text = new TextDecoder().decode(readUserBytes(join(this.#folder, 'client.env')));
      const entries = parseEnvironmentFile(text);
      return (
        entries.findLast(({ name, value }) => name === 'BRAMBLE_CLIENT_NAME' && value !== null)?.value || null
      );
    } catch {
      return null;
    }
  }
}

/** The settings of this machine. */
export const nodeClientSettings = new ClientSettings();
