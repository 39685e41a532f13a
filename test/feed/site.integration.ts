// The web site of examples/feed, with its services in the same process and its storage in memory.

import type { AddressInfo } from 'node:net';
import test from 'ava';
import { AccountService } from '../../examples/feed/services/accounts.ts';
import { ALL_POSTS } from '../../examples/feed/services/api.ts';
import { Passwords } from '../../examples/feed/services/passwords.ts';
import { PostService } from '../../examples/feed/services/posts.ts';
import { MemoryAccounts, MemoryPosts } from '../../examples/feed/storage/memory.ts';
import { serveSite } from '../../examples/feed/web/server.ts';
import { Site } from '../../examples/feed/web/site.ts';
import { Tokens } from '../../examples/feed/web/tokens.ts';
import { postsOn, Visitor } from '../support/feed.ts';
import type { Teardown } from '../support/processes.ts';

const tokens = new Tokens('a secret for tests');

/** Two web servers over the same services. */
async function openSite(
  t: Teardown,
  storage = new MemoryAccounts(),
): Promise<{ readonly url: string; readonly otherUrl: string }> {
  const accounts = new AccountService(storage, new Passwords({ N: 2, r: 1, p: 1 }));
  const posts = new PostService(new MemoryPosts(), accounts);
  const listen = async (): Promise<string> => {
    const site = new Site({ accounts, posts, tokens, provider: null, version: '1' });
    const server = serveSite(site, { isBehindProxy: false, isSecure: false });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    t.teardown(() => {
      server.closeAllConnections();
      server.close();
    });
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  };
  return { url: await listen(), otherUrl: await listen() };
}

test('site: a page links to older posts only if there are any', async (t) => {
  const ann = new Visitor((await openSite(t)).url);
  await ann.register('ann');
  for (let number = 0; number < ALL_POSTS.limit; number++) await ann.send('/post', { text: `${number}` });
  const full = await ann.open('/everyone');
  t.is(postsOn(full).length, ALL_POSTS.limit);
  t.notRegex(full.text, /Older posts/);
  await ann.send('/post', { text: 'one more' });
  const first = await ann.open('/everyone');
  t.is(postsOn(first).length, ALL_POSTS.limit);
  t.regex(first.text, /href="\?before=1">Older posts/);
  t.deepEqual(postsOn(await ann.open('/everyone?before=1')), ['0']);
});

test('site: a feed has the posts of the authors that the visitor follows, and no others', async (t) => {
  const { url } = await openSite(t);
  const [ann, bob, cid] = [new Visitor(url), new Visitor(url), new Visitor(url)];
  t.is((await ann.register('Ann')).path, '/');
  await bob.register('bob');
  await cid.register('cid');
  await bob.send('/post', { text: 'from bob' });
  await cid.send('/post', { text: 'from cid' });
  t.deepEqual(postsOn(await ann.open('/')), []);
  const followed = await ann.send('/follow', { author: 'bob', follows: 'yes' });
  t.is(followed.path, '/@bob');
  t.regex(followed.text, />Unfollow</);
  t.deepEqual(postsOn(await ann.open('/')), ['from bob']);
  await bob.open('/');
  await bob.send('/post', { text: 'more from bob' });
  t.deepEqual(postsOn(await ann.open('/')), ['more from bob', 'from bob']);
  t.deepEqual(postsOn(await ann.open('/everyone')), ['more from bob', 'from cid', 'from bob']);
  await ann.send('/follow', { author: 'bob', follows: 'no' });
  t.deepEqual(postsOn(await ann.open('/')), []);
  t.is((await ann.open('/@nobody')).status, 404);
  t.is((await ann.open('/%00')).status, 404);
  t.is((await ann.open('/@%E0%A4%A')).status, 404);
});

test('site: markup in names and posts is shown as text', async (t) => {
  const { url } = await openSite(t);
  const ann = new Visitor(url);
  const bad = `"><script>alert('1')</script>`;
  const refused = await ann.register(bad);
  t.is(refused.status, 400);
  t.false(refused.text.includes('<script>alert'));
  t.true(refused.text.includes('&lt;script&gt;'), 'what was typed is still there');
  await ann.register('ann');
  await ann.send('/post', { text: `${bad} & hello\r\n\r\n@Bob, and x@bob.example` });
  const { text } = await ann.open('/');
  t.false(text.includes('<script>alert'));
  const [post] = postsOn(await ann.open('/@ann'));
  t.true(post?.includes('&amp; hello\n\n<a href="/@bob">@Bob</a>, and x@bob.example'), post);
  t.is((await ann.open(`/@${encodeURIComponent(bad)}`)).text.includes('<script>alert'), false);
});

test('site: a form that is sent twice posts once, unless its text has changed', async (t) => {
  const { url, otherUrl } = await openSite(t);
  const ann = new Visitor(url);
  await ann.register('ann');
  const twin = new Visitor(otherUrl);
  for (const [name, value] of ann.cookies) twin.cookies.set(name, value);
  twin.token = ann.token;
  await Promise.all([ann.send('/post', { text: 'once' }), twin.send('/post', { text: 'once' })]);
  twin.token = ann.token;
  const { token } = ann;
  await ann.send('/post', { text: 'twice' });
  ann.token = token;
  await ann.send('/post', { text: 'twice' });
  ann.token = token;
  await ann.send('/post', { text: 'other' });
  t.deepEqual(postsOn(await ann.open('/@ann')), ['other', 'twice', 'once']);
});

test('site: forms without this visitor’s token are refused, and keep what was typed', async (t) => {
  const { url } = await openSite(t);
  const [ann, bob] = [new Visitor(url), new Visitor(url)];
  await ann.register('ann');
  await bob.register('bob');
  const old = tokens.sign('form', { visitor: 'x', id: '1' }, -1);
  for (const token of [
    '',
    'x',
    'a.b',
    `${ann.token}x`,
    bob.token,
    old,
    ann.cookies.get('session') as string,
  ]) {
    ann.token = token;
    const answer = await ann.send('/post', { text: 'not mine' });
    t.is(answer.status, 400, token);
    t.regex(answer.text, /<textarea[^>]*>not mine</);
  }
  t.deepEqual(postsOn(await ann.open('/@ann')), []);
  ann.cookies.set('session', `${ann.cookies.get('session')}x`);
  t.regex((await ann.open('/')).text, /Log in/);
});

test('site: a name can be registered only once, and too many wrong passwords block the login', async (t) => {
  const { url } = await openSite(t);
  const ann = new Visitor(url);
  t.is((await ann.register('ann', 'short')).status, 400);
  await ann.register('ann');
  t.regex((await ann.send('/log-out')).text, /Log in/);
  t.is((await ann.register('ann', 'another password')).status, 409);
  t.is((await ann.register('ann')).status, 200, 'a form that came twice');
  await ann.send('/log-out');
  const statuses: number[] = [];
  while (statuses.at(-1) !== 429 && statuses.length < 20)
    statuses.push((await ann.send('/log-in', { name: 'ann', password: 'wrong' })).status);
  t.deepEqual(new Set(statuses), new Set([401, 429]));
  t.is((await ann.send('/log-in', { name: 'ann', password: 'ann has a long password' })).status, 429);
});

test('site: the right password logs in, and the password of another account does not', async (t) => {
  const { url } = await openSite(t);
  await new Visitor(url).register('bob');
  const ann = new Visitor(url);
  await ann.register('ann');
  await ann.send('/log-out');
  t.is((await ann.send('/log-in', { name: 'ann', password: 'bob has a long password' })).status, 401);
  t.regex((await ann.send('/log-in', { name: 'ann', password: 'ann has a long password' })).text, /Log out/);
});

test('site: new posts come as events, and a new connection resumes after the last event', async (t) => {
  const { url, otherUrl } = await openSite(t);
  const ann = new Visitor(url);
  await ann.register('ann');
  await ann.send('/post', { text: 'first' });
  const read = async (address: string, headers: Record<string, string>, until: RegExp): Promise<string> => {
    const stop = new AbortController();
    const response = await fetch(address, { headers, signal: stop.signal });
    let all = '';
    for await (const part of response.body as ReadableStream<Uint8Array>) {
      all += Buffer.from(part);
      if (until.test(all)) break;
    }
    stop.abort();
    return all;
  };
  const reading = read(`${url}/live?of=@ann&from=1`, {}, /second[\s\S]*\n\n/);
  await ann.open('/');
  await ann.send('/post', { text: 'second' });
  const events = await reading;
  t.false(events.includes('first'));
  t.regex(events, /^id: 2\ndata: <article/m);
  const again = await read(`${otherUrl}/live?of=&from=0`, { 'last-event-id': '1' }, /second/);
  t.false(again.includes('first'));
  t.is((await ann.open('/live?of=feed&from=0x')).status, 400);
  t.is((await new Visitor(url).open('/live?of=feed&from=0')).status, 401);
});

test('site: a draft outlasts the end of the session, until it is posted', async (t) => {
  const ann = new Visitor((await openSite(t)).url);
  await ann.register('ann');
  ann.cookies.delete('session');
  const refused = await ann.send('/post', { text: 'a <long>\r\nthought' });
  t.is(refused.status, 401);
  t.regex(refused.text, /Your session has ended/);
  const home = await ann.send('/log-in', { name: 'ann', password: 'ann has a long password' });
  t.regex(home.text, /<textarea[^>]*>a &lt;long&gt;\nthought</);
  t.regex((await ann.send('/post', { text: 'a thought' })).text, /<textarea[^>]*><\/textarea>/);
});

test('posts: an open stream follows the changes of its reader’s follow list', async (t) => {
  const accounts = new AccountService(new MemoryAccounts(), new Passwords({ N: 2, r: 1, p: 1 }));
  const posts = new PostService(new MemoryPosts(), accounts);
  for (const name of ['ann', 'bob', 'cid'])
    await accounts.register({ name, password: 'long enough', address: '' });
  const write = (author: string, text: string) => posts.write({ author, text, form: text });
  await accounts.follow({ reader: 'ann', author: 'bob', follows: true });
  const stream = posts.watch({ ...ALL_POSTS, reader: 'ann' }, new AbortController().signal);
  await write('bob', 'followed');
  t.is((await stream.next()).value?.text, 'followed');
  await accounts.follow({ reader: 'ann', author: 'bob', follows: false });
  await accounts.follow({ reader: 'ann', author: 'cid', follows: true });
  await write('bob', 'unfollowed');
  await write('cid', 'newly followed');
  t.is((await stream.next()).value?.text, 'newly followed');
});

test('site: a name that no key could have is nobody’s', async (t) => {
  class StrictAccounts extends MemoryAccounts {
    override find(name: string) {
      t.regex(name, /^\w{2,20}$/);
      return super.find(name);
    }
  }
  const ann = new Visitor((await openSite(t, new StrictAccounts())).url);
  for (const name of ['bob]', 'b'.repeat(2_000), 'böb', '']) {
    await ann.register('ann');
    t.is((await ann.open(`/find?name=${encodeURIComponent(name)}`)).status, 404);
    t.is((await ann.send('/follow', { author: name, follows: 'yes' })).status, 404);
    await ann.send('/log-out');
    t.is((await ann.send('/log-in', { name, password: 'wrong' })).status, 401);
  }
});

test('tokens: a token is accepted only if its signature and kind are right and it has not expired', (t) => {
  const token = tokens.sign('session', { name: 'ann' }, 1_000);
  t.is(tokens.read<{ name: string }>('session', token)?.name, 'ann');
  t.is(tokens.read('form', token), null);
  t.is(new Tokens('another secret').read('session', token), null);
  t.is(tokens.read('session', tokens.sign('session', {}, 0)), null);
  for (const bad of [null, undefined, '', '.', 'x', token.slice(1), token.slice(0, -2)]) {
    t.is(tokens.read('session', bad), null);
  }
});
