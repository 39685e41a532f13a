// Serves the console's page from a fake agent, for states that a real cluster rarely shows.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { ClusterView, Recording, TimelineEvent } from '../../../agent/api.ts';
import type { TrendSample } from '../../../agent/console-api.ts';
import { consolePage } from '../../../agent/pages/pages.ts';
import type { Teardown } from '../../support/processes.ts';

export interface FakeAgent {
  readonly address: string;
  /** The page's mutating requests, as `POST /api/faults {…}`. */
  readonly requests: readonly string[];
  show(view: ClusterView): void;
  emit(...happenings: readonly TimelineEvent[]): void;
  /** Stops listening at the address. */
  stop(): void;
  /** Resumes listening at the same address. */
  restart(): Promise<void>;
}

export interface FakeAgentOptions {
  readonly view: ClusterView;
  readonly happenings?: readonly TimelineEvent[];
  readonly recording?: Recording;
  readonly history?: readonly TrendSample[];
  /** The responses to other GET requests, by path. */
  readonly responses?: Readonly<Record<string, unknown>>;
  /** The command that restarts the lab. */
  readonly lab?: string;
  /** Handles a mutating request. By default every request succeeds. */
  readonly respond?: (method: string, path: string, body: unknown) => { status: number; body: unknown };
}

const done: NonNullable<FakeAgentOptions['respond']> = (_, __, body) => ({ status: 201, body: body ?? {} });

export async function startFakeAgent(t: Teardown, options: FakeAgentOptions): Promise<FakeAgent> {
  const { lab, respond = done } = options;
  const readers = new Set<ServerResponse>();
  const requests: string[] = [];
  const backlog = [...(options.happenings ?? [])];
  let { view } = options;
  const began = performance.now();
  const viewEvent = (): string => {
    const clockMs = Math.round(performance.now() - began);
    return `event: view\ndata: ${JSON.stringify({ clockMs, ...view })}\n\n`;
  };
  const happeningEvent = (one: TimelineEvent): string =>
    `event: happening\nid: ${one.id}\ndata: ${JSON.stringify(one)}\n\n`;
  const follow = (response: ServerResponse): void => {
    response.writeHead(200, { 'content-type': 'text/event-stream' });
    response.write('retry: 200\n\n');
    if (lab !== undefined) response.write(`event: lab\ndata: ${JSON.stringify({ again: lab })}\n\n`);
    response.write(viewEvent() + backlog.map(happeningEvent).join(''));
    readers.add(response);
    response.on('close', () => readers.delete(response));
  };
  const change = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    if (request.headers.authorization === undefined) {
      response.writeHead(401, { 'www-authenticate': 'Bearer, Bramble nonce="once"' }).end();
      return;
    }
    const text = Buffer.concat(await request.toArray()).toString();
    requests.push(`${request.method} ${request.url} ${text}`.trim());
    const { status, body } = respond(request.method!, request.url!, text === '' ? null : JSON.parse(text));
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  };
  const page = await consolePage();
  const server = createServer((request, response) => {
    if (request.method !== 'GET') return void change(request, response);
    if (request.url === '/api/recording')
      return void response.end(JSON.stringify(options.recording ?? { servers: [] }));
    if (request.url?.startsWith('/api/history'))
      return void response.end(JSON.stringify({ samples: options.history ?? [] }));
    if (request.url?.startsWith('/api/events')) return follow(response);
    const [path = ''] = request.url!.split('?');
    if (/^\/(api|gateway)\//.test(path)) {
      const json = options.responses?.[path];
      return void response.writeHead(json === undefined ? 503 : 200).end(JSON.stringify(json ?? {}));
    }
    response.writeHead(200, page.headers).end(page.body);
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const sendView = (): void => readers.forEach((reader) => void reader.write(viewEvent()));
  const beat = setInterval(sendView, 1_000);
  const stop = (): void => {
    server.close();
    server.closeAllConnections();
  };
  t.teardown(() => {
    clearInterval(beat);
    stop();
  });
  return {
    address: `http://127.0.0.1:${port}/`,
    requests,
    show(next) {
      view = next;
      sendView();
    },
    emit(...happenings) {
      backlog.push(...happenings);
      for (const reader of readers) reader.write(happenings.map(happeningEvent).join(''));
    },
    stop,
    async restart() {
      server.listen(port, '127.0.0.1');
      await once(server, 'listening');
    },
  };
}

/** Resolves to the page's address. */
export async function serveConsole(t: Teardown, view: ClusterView): Promise<string> {
  return (await startFakeAgent(t, { view })).address;
}
