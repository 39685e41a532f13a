// The site of examples/feed for tests: a visitor that sends forms as a browser does, and the whole site as processes.

import { join } from 'node:path';
import { freePort, type Running, startProgram, type Teardown } from './processes.ts';

export const START = join(import.meta.dirname, '..', '..', 'examples', 'feed', 'start.ts');

export interface Page {
  readonly status: number;
  readonly text: string;
  /** The path that the browser ended at. */
  readonly path: string;
}

/**
 * A browser without a window: it keeps cookies, follows redirects, and sends the forms of the page that it last saw.
 */
export class Visitor {
  readonly url: string;
  readonly cookies = new Map<string, string>();
  /** The token of the forms on the last page. */
  token = '';

  constructor(url: string) {
    this.url = url;
  }

  async #ask(path: string, options: RequestInit = {}): Promise<Page> {
    const cookie = [...this.cookies].map(([name, value]) => `${name}=${value}`).join('; ');
    const headers = { ...options.headers, cookie };
    const url = new URL(path, this.url);
    const response = await fetch(url, { ...options, headers, redirect: 'manual' });
    for (const line of response.headers.getSetCookie()) {
      const [, name, value] = /^([^=]+)=([^;]*)/.exec(line) as RegExpExecArray;
      if (value === '') this.cookies.delete(name as string);
      else this.cookies.set(name as string, value as string);
    }
    const text = await response.text();
    const to = response.headers.get('location');
    if (to !== null) return this.#ask(new URL(to, url).href);
    this.token = /name="token" value="([^"]+)"/.exec(text)?.[1] ?? this.token;
    return { status: response.status, text, path: url.pathname };
  }

  open(path: string): Promise<Page> {
    return this.#ask(path);
  }

  send(action: string, fields: Readonly<Record<string, string>> = {}): Promise<Page> {
    return this.#ask(action, { method: 'POST', body: new URLSearchParams({ token: this.token, ...fields }) });
  }

  async register(name: string, password = `${name} has a long password`): Promise<Page> {
    await this.open('/');
    return this.send('/register', { name, password });
  }
}

/** The texts of a page's posts, the newest first. */
export function postsOn({ text }: Page): string[] {
  return [...text.matchAll(/<article[\s\S]*?<p>([\s\S]*?)<\/p>/g)].map(([, post]) => post as string);
}

export interface TestSite {
  readonly url: string;
  readonly running: Running;
  /** The id of the process that now runs this part, such as `web 1`. */
  pid(part: string): number;
}

/** Starts the site as `npm run feed` does, on a cluster that the environment names, and waits until it is there. */
export async function startFeed(
  t: Teardown,
  environment: Readonly<Record<string, string>>,
): Promise<TestSite> {
  const port = await freePort();
  const running = startProgram(t, process.execPath, [START], {
    environment: { FEED_PORT: `${port}`, ...environment },
  });
  // The helper ends leftover processes with SIGKILL, which would leave the site's parts running.
  t.teardown(async () => {
    running.kill('SIGTERM');
    await running.ended;
  });
  await running.line(/^The site is at/);
  return {
    url: `http://127.0.0.1:${port}`,
    running,
    pid: (part) => {
      const lines = running.stdout.split('\n').filter((line) => line.startsWith(`${part}: process `));
      return Number(lines.at(-1)?.split(' ').at(-1));
    },
  };
}
