/** Hashes passwords with scrypt, so that access to the cluster's disks does not reveal them. */

import { randomBytes, type ScryptOptions, scrypt, timingSafeEqual } from 'node:crypto';

/** Needs 16 MB of memory, which suits a Raspberry Pi, and takes about 250 ms on a laptop. */
const COST: ScryptOptions = { N: 2 ** 14, r: 8, p: 5 };

export class Passwords {
  readonly #cost: ScryptOptions;

  constructor(cost: ScryptOptions = COST) {
    this.#cost = cost;
  }

  async hash(password: string): Promise<string> {
    const salt = randomBytes(16);
    return `${salt.toString('base64url')}.${(await this.#derive(password, salt)).toString('base64url')}`;
  }

  async verify(password: string, hash: string): Promise<boolean> {
    const [salt, key] = hash.split('.').map((part) => Buffer.from(part, 'base64url')) as [Buffer, Buffer];
    return timingSafeEqual(await this.#derive(password, salt), key);
  }

  #derive(password: string, salt: Buffer): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const done = (error: Error | null, key: Buffer) => (error === null ? resolve(key) : reject(error));
      // Normalize, because keyboards may encode the same characters in different Unicode forms.
      scrypt(password.normalize('NFKC'), salt, 32, this.#cost, done);
    });
  }
}
