/** The account service: registration, authentication and follow lists. */

import type { Account, AccountStorage } from '../storage/interface.ts';
import { type Accounts, type Credentials, type People, type Person, ServiceFailure } from './api.ts';
import { Passwords } from './passwords.ts';

const NAME = /^[a-z0-9_]{2,20}$/;
const FOLLOWED_MAX = 2_000;
/** The limits on failed logins per minute, for one IP address and for one name across all addresses. */
const ATTEMPTS_MAX = { address: 10, name: 100 };

const NAME_TAKEN_MESSAGE = 'This name is taken. Choose another one, or log in with its password.';

export class AccountService implements Accounts {
  readonly #storage: AccountStorage;
  readonly #passwords: Passwords;

  constructor(storage: AccountStorage, passwords = new Passwords()) {
    this.#storage = storage;
    this.#passwords = passwords;
  }

  async register(credentials: Credentials): Promise<Person> {
    const name = parseName(credentials.name);
    if ([...credentials.password].length < 8 || credentials.password.length > 200)
      throw new ServiceFailure('INVALID_ARGUMENT', 'A password has 8 to 200 characters.');
    const password = await this.#passwords.hash(credentials.password);
    if (await this.#storage.create({ name, password, identity: null })) return { name };
    // If this is a duplicate submission or a retry after a lost response, the password matches.
    return this.#authenticate(credentials, NAME_TAKEN_MESSAGE);
  }

  logIn(credentials: Credentials): Promise<Person> {
    return this.#authenticate(credentials, 'The name or the password is wrong.');
  }

  async #authenticate(
    { name: input, password, address }: Credentials,
    failureMessage: string,
  ): Promise<Person> {
    const name = input.trim().toLowerCase();
    // An attacker at one address reaches the address limit before the name limit, so the owner can still log in.
    const attempts = [await this.#storage.reserveAttempt(`address ${address}`, ATTEMPTS_MAX.address)];
    if (attempts[0] !== null)
      attempts.push(await this.#storage.reserveAttempt(`name ${name}`, ATTEMPTS_MAX.name));
    if (attempts.includes(null))
      throw new ServiceFailure(
        'RESOURCE_EXHAUSTED',
        'There were too many wrong passwords. Try again in a minute.',
      );
    const account = await this.#find(name);
    if (account?.password == null || !(await this.#passwords.verify(password, account.password)))
      throw new ServiceFailure(
        failureMessage === NAME_TAKEN_MESSAGE ? 'ALREADY_EXISTS' : 'UNAUTHENTICATED',
        failureMessage,
      );
    await Promise.all(attempts.map((attempt) => attempt?.release()));
    return { name };
  }

  async signIn({ identity, name }: { readonly identity: string; readonly name: string }): Promise<Person> {
    const existing = await this.#storage.findIdentity(identity);
    if (existing !== null) return { name: existing.name };
    if (name === '')
      throw new ServiceFailure('NOT_FOUND', 'Choose the name under which others will see you.');
    const account: Account = { name: parseName(name), password: null, identity };
    if (await this.#storage.create(account)) return { name: account.name };
    const concurrentAccount = await this.#storage.findIdentity(identity);
    if (concurrentAccount === null)
      throw new ServiceFailure('ALREADY_EXISTS', 'This name is taken. Choose another one.');
    return { name: concurrentAccount.name };
  }

  async follow(request: {
    readonly reader: string;
    readonly author: string;
    readonly follows: boolean;
  }): Promise<People> {
    const { reader, author, follows } = request;
    if (follows) {
      if (reader === author) throw new ServiceFailure('INVALID_ARGUMENT', 'You cannot follow yourself.');
      if ((await this.#find(author)) === null)
        throw new ServiceFailure('NOT_FOUND', `There is no one called ${author}.`);
      if ((await this.#storage.following(reader)).length >= FOLLOWED_MAX)
        throw new ServiceFailure('RESOURCE_EXHAUSTED', `You cannot follow more than ${FOLLOWED_MAX} people.`);
    }
    await this.#storage.follow(reader, author, follows);
    return { names: await this.#storage.following(reader) };
  }

  async following({ name }: Person): Promise<People> {
    if ((await this.#find(name)) === null)
      throw new ServiceFailure('NOT_FOUND', `There is no one called ${name}.`);
    return { names: await this.#storage.following(name) };
  }

  /** A visitor can type any text, which the storage might refuse as a key. */
  async #find(name: string): Promise<Account | null> {
    return NAME.test(name) ? this.#storage.find(name) : null;
  }
}

function parseName(input: string): string {
  const name = input.trim().toLowerCase();
  if (NAME.test(name)) return name;
  throw new ServiceFailure(
    'INVALID_ARGUMENT',
    'A name has 2 to 20 letters from a to z, digits or underscores.',
  );
}
