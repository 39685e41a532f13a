/** The pages, as functions from data to HTML. */

import type { PublicPost } from '../services/api.ts';
import { TEXT_LENGTH_MAX } from '../services/posts.ts';
import { type Html, html } from './html.ts';

export interface Reader {
  /** The user's name, or null if the visitor is not logged in. */
  readonly name: string | null;
  /** The CSRF token that each form on the page submits. */
  readonly form: string;
}

export interface Frame {
  readonly reader: Reader;
  readonly title: string;
  /** The error message for the submitted form. */
  readonly problem: string | null;
  /** A hash of the stylesheet and script, for cache busting. */
  readonly version: string;
}

export function frame({ reader, title, problem, version }: Frame, content: Html | null): Html {
  return html`<!doctype html>
<html lang="en">
<head>
  <meta charset="utf-8">
  <meta name="viewport" content="width=device-width">
  <title>${title} · feed</title>
  <link rel="icon" href="data:,">
  <link rel="stylesheet" href="/style.css?${version}">
  <script type="module" src="/live.js?${version}"></script>
</head>
<body>
  <header>
    <nav>
      <a class="brand" href="/">feed</a>
      <a href="/everyone">Everyone</a>
      ${reader.name === null ? null : menu(reader.name, reader)}
    </nav>
  </header>
  <main>
    ${problem === null ? null : html`<p class="problem" role="alert">${problem}</p>`}
    ${content}
  </main>
</body>
</html>
`;
}

function menu(name: string, reader: Reader): Html {
  return html`<a href="/@${name}">@${name}</a>
      <form method="post" action="/log-out">${tokenField(reader)}<button class="quiet">Log out</button></form>`;
}

const tokenField = ({ form }: Reader): Html => html`<input type="hidden" name="token" value="${form}">`;

/** Renders a circle with the user's initial, in a colour derived from the name. */
function avatar(name: string): Html {
  const hue = [...name].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 360, 7);
  return html`<svg class="avatar" viewBox="0 0 40 40" aria-hidden="true"><circle cx="20" cy="20" r="20" fill="hsl(${hue} 45% 42%)"/><text x="20" y="27">${name.slice(0, 1).toUpperCase()}</text></svg>`;
}

// --- posts ------------------------------------------------------------------------------------------------------------

/** Renders text with each @name linked to that user's page. */
function linkMentions(text: string): Html[] {
  return text
    .split(/(?<!\w)(@[a-z0-9_]{2,20})\b/i)
    .map((part, at) => (at % 2 === 0 ? html`${part}` : html`<a href="/${part.toLowerCase()}">${part}</a>`));
}

export function article({ id, author, text, at }: PublicPost): Html {
  const time = new Date(at);
  const timeText = time.toLocaleString('en-GB', { dateStyle: 'medium', timeStyle: 'short', timeZone: 'UTC' });
  return html`<article id="post-${id}">
  <a class="author" href="/@${author}">${avatar(author)} ${author}</a>
  <time datetime="${time.toISOString()}">${timeText} UTC</time>
  <p>${linkMentions(text)}</p>
</article>`;
}

export interface Posts {
  readonly posts: readonly PublicPost[];
  /** Whether there are older posts. */
  readonly hasMore: boolean;
  /** The URL of the event stream for new posts, or null on a page of older posts. */
  readonly liveUrl: string | null;
  /** The placeholder to show if there are no posts. */
  readonly empty: Html;
}

export function postList({ posts, hasMore, liveUrl, empty }: Posts): Html {
  const last = posts.at(-1);
  const from = (posts[0]?.id ?? -1) + 1;
  return html`<section class="posts" aria-live="polite" ${liveUrl === null ? null : html`data-live="${liveUrl}" data-from="${from}"`}>
${posts.map(article)}
${posts.length === 0 ? html`<p class="empty">${empty}</p>` : null}
</section>
${hasMore && last !== undefined ? html`<a class="more" href="?before=${last.id}">Older posts</a>` : null}`;
}

// --- pages ------------------------------------------------------------------------------------------------------------

/** Renders the form for a new post. `draft` restores the text of a failed submission. */
export function postForm(reader: Reader, draft: string, lastOwnPost?: PublicPost): Html {
  return html`<form class="write card" method="post" action="/post">
  ${tokenField(reader)}
  <label for="text">What is new, ${reader.name}?</label>
  <textarea id="text" name="text" rows="3" maxlength="${TEXT_LENGTH_MAX}" required>${draft}</textarea>
  <button>Post</button>
  ${lastOwnPost === undefined ? null : html`<p class="own"><a href="/@${lastOwnPost.author}">Your last post</a> ${lastOwnPost.text}</p>`}
</form>`;
}

export interface Home {
  readonly reader: Reader;
  readonly following: readonly string[];
  readonly lastOwnPost: PublicPost | undefined;
  readonly draft: string;
}

export function homePage({ reader, following, lastOwnPost, draft }: Home, posts: Html): Html {
  return html`${postForm(reader, draft, lastOwnPost)}
<div class="people">
  ${following.map((name) => html`<a href="/@${name}">${avatar(name)} ${name}</a>`)}
  <form action="/find">
    <input name="name" placeholder="Find a name" aria-label="Find a name" required>
    <button class="quiet">Go</button>
  </form>
</div>
${posts}`;
}

export interface Person {
  readonly reader: Reader;
  readonly name: string;
  readonly followsCount: number;
  readonly isFollowed: boolean;
}

export function profilePage({ reader, name, followsCount, isFollowed }: Person, posts: Html): Html {
  const follow = html`<form method="post" action="/follow">
    ${tokenField(reader)}<input type="hidden" name="author" value="${name}">
    ${isFollowed ? html`<button class="quiet" name="follows" value="no">Unfollow</button>` : html`<button name="follows" value="yes">Follow</button>`}
  </form>`;
  return html`<div class="person card">
  ${avatar(name)}
  <div><h1>${name}</h1>follows ${followsCount} ${followsCount === 1 ? 'person' : 'people'}</div>
  ${reader.name === null || reader.name === name ? null : follow}
</div>
${posts}`;
}

/** The login and registration form. `name` is the name that the visitor entered. */
export function loginForm(
  reader: Reader,
  { name, provider }: { readonly name: string; readonly provider: string | null },
): Html {
  return html`<form class="enter card" method="post" action="/log-in">
  <h1>Read the people you choose.</h1>
  ${tokenField(reader)}
  <label>Name <input name="name" value="${name}" autocomplete="username" autocapitalize="none" required></label>
  <label>Password <input name="password" type="password" autocomplete="current-password" required></label>
  <div class="buttons">
    <button>Log in</button>
    <button class="quiet" formaction="/register">Open an account</button>
    ${provider === null ? null : html`<a href="/sign-in">Sign in with ${provider}</a>`}
  </div>
</form>`;
}

/** The form for a user who has signed in through the provider but has no account yet. */
export function chooseNameForm(
  reader: Reader,
  { identity, name }: { readonly identity: string; readonly name: string },
): Html {
  return html`<form class="enter card" method="post" action="/sign-in/name">
  <h1>Choose your name</h1>
  ${tokenField(reader)}<input type="hidden" name="identity" value="${identity}">
  <label>Name <input name="name" value="${name}" autocomplete="username" autocapitalize="none" required></label>
  <div class="buttons"><button>Open an account</button></div>
</form>`;
}
