/** The site's request handlers. They are stateless and call the services for all data. */

import { randomUUID } from 'node:crypto';
import {
  type Accounts,
  ALL_POSTS,
  type FailureStatus,
  type Posts,
  type PublicPost,
  type Selection,
  ServiceFailure,
} from '../services/api.ts';
import { TEXT_LENGTH_MAX } from '../services/posts.ts';
import { type Html, html } from './html.ts';
import {
  article,
  chooseNameForm,
  frame,
  homePage,
  loginForm,
  postForm,
  postList,
  profilePage,
  type Reader,
} from './pages.ts';
import type { Provider, SignInState } from './provider.ts';
import type { Tokens } from './tokens.ts';

/** A session token cannot be revoked, so it is short-lived. Each page renews it. */
const SESSION_TTL_MS = 2 * 3_600_000;
const FORM_TTL_MS = 24 * 3_600_000;
/** The time limit for signing in through the provider. */
const SIGN_IN_TTL_MS = 600_000;

export interface Visit {
  /** For example `POST /follow`. */
  readonly request: string;
  readonly query: URLSearchParams;
  readonly form: URLSearchParams;
  readonly cookies: ReadonlyMap<string, string>;
  /** The visitor's IP address. */
  readonly address: string;
  /** The Last-Event-ID header: the `next` field of the last event that the browser received before it reconnected. */
  readonly lastEventId: string | undefined;
  /** Aborts when the browser closes the connection. */
  readonly signal: AbortSignal;
}

export interface Event {
  /** The post id from which the browser resumes after this event. */
  readonly next: number;
  readonly data: string;
}

export interface Reply {
  readonly status?: number;
  readonly page?: Html;
  /** The redirect target. */
  readonly redirectTo?: string;
  readonly events?: AsyncIterable<Event>;
  readonly cookies?: Readonly<Record<string, string>>;
}

interface Session {
  /** A random id for each browser, regenerated at each login. */
  readonly visitor: string;
  readonly name: string | null;
}

const HTTP_STATUS: Record<FailureStatus, number> = {
  INVALID_ARGUMENT: 400,
  UNAUTHENTICATED: 401,
  NOT_FOUND: 404,
  ALREADY_EXISTS: 409,
  RESOURCE_EXHAUSTED: 429,
  UNAVAILABLE: 503,
};

export interface SiteOptions {
  readonly accounts: Accounts;
  readonly posts: Posts;
  readonly tokens: Tokens;
  readonly provider: Provider | null;
  readonly version: string;
}

export class Site {
  readonly #options: SiteOptions;

  constructor(options: SiteOptions) {
    this.#options = options;
  }

  async handle(visit: Visit): Promise<Reply> {
    const { tokens } = this.#options;
    const session = tokens.read<Session>('session', visit.cookies.get('session'));
    const handler = new RequestHandler(
      this.#options,
      visit,
      session ?? { visitor: randomUUID(), name: null },
    );
    const reply = await handler.handle().catch((error: unknown) => {
      if (error instanceof ServiceFailure) return handler.renderError(error);
      throw error;
    });
    return { ...reply, cookies: { session: handler.sessionToken(), ...reply.cookies } };
  }
}

/** Handles one request from one visitor. */
class RequestHandler {
  readonly #options: SiteOptions;
  readonly #visit: Visit;
  #session: Session;
  #problem: string | null = null;
  /** The CSRF token for the forms on this page, created on first use. */
  #formToken: string | null = null;

  constructor(options: SiteOptions, visit: Visit, session: Session) {
    this.#options = options;
    this.#visit = visit;
    this.#session = session;
  }

  sessionToken(): string {
    const { visitor, name } = this.#session;
    return this.#options.tokens.sign('session', { visitor, name }, SESSION_TTL_MS);
  }

  async handle(): Promise<Reply> {
    const { request, query } = this.#visit;
    if (request.startsWith('POST ')) return this.#handleForm(request.slice('POST '.length));
    if (request.startsWith('GET /@')) return this.#person(request.slice('GET /@'.length));
    switch (request) {
      case 'GET /':
        return this.#home();
      case 'GET /everyone':
        return { page: this.#frame('Everyone', html`<h1>Everyone</h1>${await this.#everyone()}`) };
      case 'GET /find':
        return { redirectTo: `/@${encodeURIComponent(parseName(query))}` };
      case 'GET /live':
        return { events: this.#events() };
      case 'GET /sign-in':
        return this.#redirectToProvider();
      case 'GET /sign-in/back':
        return this.#handleProviderCallback();
      default:
        throw new ServiceFailure('NOT_FOUND', 'There is no such page.');
    }
  }

  /** Renders the error with the visitor's form input. Calls no service, because the service may be unavailable. */
  renderError({ status, message }: ServiceFailure): Reply {
    const { request, form } = this.#visit;
    this.#problem = message;
    // The post may have been stored despite the error. Reuse the form token, so that a resubmission is deduplicated.
    if (status === 'UNAVAILABLE') this.#formToken = form.get('token');
    const isPost = request === 'POST /post' && this.#session.name !== null;
    if (request === 'POST /post' && this.#session.name === null) return this.#keepDraft();
    const isLogin = request.startsWith('POST ') && this.#session.name === null;
    const content = isPost
      ? postForm(this.#reader, form.get('text') ?? '')
      : isLogin
        ? this.#loginForm()
        : null;
    return { status: HTTP_STATUS[status] ?? 500, page: this.#frame('Sorry', content) };
  }

  /** The draft waits in a cookie, because a sign-in through the provider leaves this site. */
  #keepDraft(): Reply {
    const text = [...(this.#visit.form.get('text') ?? '').replaceAll('\r\n', '\n')]
      .slice(0, TEXT_LENGTH_MAX)
      .join('');
    this.#problem = 'Your session has ended, so nothing was posted. Log in, and your text will be there.';
    const draft = this.#options.tokens.sign('draft', { text }, FORM_TTL_MS);
    return { status: 401, page: this.#frame('Log in', this.#loginForm()), cookies: { draft } };
  }

  // --- pages ----------------------------------------------------------------------------------------------------------

  /**
   * Every form on the page carries a token. It is bound to this visitor, which prevents cross-site request forgery, and
   * has a unique id, so that a form submitted twice posts once.
   */
  get #reader(): Reader {
    const { visitor, name } = this.#session;
    this.#formToken ??= this.#options.tokens.sign('form', { visitor, id: randomUUID() }, FORM_TTL_MS);
    return { name, form: this.#formToken };
  }

  #frame(title: string, content: Html | null): Html {
    const { version } = this.#options;
    return frame({ reader: this.#reader, title, problem: this.#problem, version }, content);
  }

  async #list(selection: Partial<Selection>, source: string, empty: Html): Promise<Html> {
    const before = parsePostId(this.#visit.query.get('before'));
    // One more post than a page shows tells whether there is an older page.
    const limit = ALL_POSTS.limit + 1;
    const { posts } = await this.#options.posts.read({ ...ALL_POSTS, ...selection, before, limit });
    return postList({
      posts: posts.slice(0, ALL_POSTS.limit),
      hasMore: posts.length === limit,
      liveUrl: before > 0 ? null : `/live?of=${source}`,
      empty,
    });
  }

  #everyone(): Promise<Html> {
    return this.#list({}, '', html`No one has posted yet.`);
  }

  #loginForm(): Html {
    const { provider } = this.#options;
    return loginForm(this.#reader, {
      name: this.#visit.form.get('name') ?? '',
      provider: provider?.name ?? null,
    });
  }

  async #home(): Promise<Reply> {
    const reader = this.#reader;
    const { accounts, posts, tokens } = this.#options;
    const { name } = reader;
    if (name === null) {
      const content = html`${this.#loginForm()}<h2>What people write</h2>${await this.#everyone()}`;
      return { page: this.#frame('Welcome', content) };
    }
    const empty = html`Here you read the people you follow. <a href="/everyone">See who is here.</a>`;
    const [{ names: following }, own, feed] = await Promise.all([
      accounts.following({ name }),
      posts.read({ ...ALL_POSTS, author: name, limit: 1 }),
      this.#list({ reader: name }, 'feed', empty),
    ]);
    const draft = tokens.read<{ text: string }>('draft', this.#visit.cookies.get('draft'))?.text ?? '';
    return {
      page: this.#frame('Home', homePage({ reader, following, lastOwnPost: own.posts[0], draft }, feed)),
    };
  }

  async #person(encoded: string): Promise<Reply> {
    const reader = this.#reader;
    const { accounts } = this.#options;
    const name = parseName(new URLSearchParams(`name=${encoded}`));
    const { names } = await accounts.following({ name });
    const followed = reader.name === null ? [] : (await accounts.following({ name: reader.name })).names;
    const posts = await this.#list({ author: name }, `@${name}`, html`${name} has not posted yet.`);
    const profile = { reader, name, followsCount: names.length, isFollowed: followed.includes(name) };
    return { page: this.#frame(name, profilePage(profile, posts)) };
  }

  /** Streams new posts as server-sent events that contain HTML fragments. */
  #events(): AsyncIterable<Event> {
    const { query, lastEventId, signal } = this.#visit;
    const source = query.get('of') ?? '';
    const reader = source === 'feed' ? this.#requireUser() : '';
    const author = source.startsWith('@') ? source.slice(1) : '';
    const from = parsePostId(lastEventId ?? query.get('from'));
    return toEvents(this.#options.posts.watch({ ...ALL_POSTS, reader, author, from }, signal));
  }

  // --- forms ----------------------------------------------------------------------------------------------------------

  #requireUser(): string {
    if (this.#session.name === null) throw new ServiceFailure('UNAUTHENTICATED', 'You are not logged in.');
    return this.#session.name;
  }

  async #handleForm(action: string): Promise<Reply> {
    const { accounts, posts, tokens } = this.#options;
    const { form, address } = this.#visit;
    const token = tokens.read<{ visitor: string; id: string }>('form', form.get('token'));
    if (token === null || token.visitor !== this.#session.visitor)
      throw new ServiceFailure('INVALID_ARGUMENT', 'This form has expired. Please submit it again.');
    const credentials = { name: parseName(form), password: form.get('password') ?? '', address };
    switch (action) {
      case '/register':
        return this.#startSession(await accounts.register(credentials));
      case '/log-in':
        return this.#startSession(await accounts.logIn(credentials));
      case '/log-out':
        return { ...this.#startSession({ name: null }), cookies: { draft: '' } };
      case '/sign-in/name':
        return this.#createProviderAccount();
      case '/post':
        await posts.write({ author: this.#requireUser(), text: form.get('text') ?? '', form: token.id });
        return { redirectTo: '/', cookies: { draft: '' } };
      case '/follow': {
        const author = form.get('author') ?? '';
        await accounts.follow({
          reader: this.#requireUser(),
          author,
          follows: form.get('follows') === 'yes',
        });
        return { redirectTo: `/@${encodeURIComponent(author)}` };
      }
      default:
        throw new ServiceFailure('NOT_FOUND', 'There is no such form.');
    }
  }

  #startSession({ name }: { readonly name: string | null }): Reply {
    this.#session = { visitor: randomUUID(), name };
    return { redirectTo: '/' };
  }

  // --- the OpenID Connect provider ------------------------------------------------------------------------------------

  async #redirectToProvider(): Promise<Reply> {
    const { redirectTo, signInState } = await this.#provider.beginSignIn();
    return { redirectTo, cookies: { way: this.#options.tokens.sign('way', signInState, SIGN_IN_TTL_MS) } };
  }

  async #handleProviderCallback(): Promise<Reply> {
    const { accounts, tokens } = this.#options;
    const signInState = tokens.read<SignInState>('way', this.#visit.cookies.get('way'));
    if (signInState === null)
      throw new ServiceFailure('INVALID_ARGUMENT', 'The sign-in took too long. Please start again.');
    const { identity, name } = await this.#provider.completeSignIn(this.#visit.query, signInState);
    try {
      return this.#startSession(await accounts.signIn({ identity, name: '' }));
    } catch (error) {
      if (!(error instanceof ServiceFailure && error.status === 'NOT_FOUND')) throw error;
      return this.#askForName(tokens.sign('identity', { identity }, SIGN_IN_TTL_MS), name);
    }
  }

  #askForName(identity: string, name: string): Reply {
    return { page: this.#frame('Choose your name', chooseNameForm(this.#reader, { identity, name })) };
  }

  async #createProviderAccount(): Promise<Reply> {
    const { accounts, tokens } = this.#options;
    const { form } = this.#visit;
    const token = form.get('identity') ?? '';
    const claims = tokens.read<{ identity: string }>('identity', token);
    if (claims === null)
      throw new ServiceFailure('INVALID_ARGUMENT', 'The sign-in took too long. Please start again.');
    try {
      return this.#startSession(await accounts.signIn({ identity: claims.identity, name: parseName(form) }));
    } catch (error) {
      if (!(error instanceof ServiceFailure) || error.status === 'UNAVAILABLE') throw error;
      this.#problem = error.message;
      return { status: HTTP_STATUS[error.status], ...this.#askForName(token, parseName(form)) };
    }
  }

  get #provider(): Provider {
    const { provider } = this.#options;
    if (provider === null) throw new ServiceFailure('NOT_FOUND', 'This site has no OpenID Connect provider.');
    return provider;
  }
}

async function* toEvents(posts: AsyncIterable<PublicPost>): AsyncGenerator<Event> {
  for await (const post of posts) yield { next: post.id + 1, data: article(post).text };
}

function parsePostId(text: string | null): number {
  const number = Number(text ?? 0);
  if (Number.isSafeInteger(number) && number >= 0) return number;
  throw new ServiceFailure('INVALID_ARGUMENT', 'The URL contains an invalid post id.');
}

/** Returns the normalized user name from a form. */
function parseName(form: URLSearchParams): string {
  return (form.get('name') ?? '').trim().replace(/^@/, '').toLowerCase();
}
