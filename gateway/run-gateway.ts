/**
 * Starts a gateway from its components (the cluster client, the routes and the HTTP server), and shuts it down on
 * request.
 *
 * Invariant: a gateway is stateless, so a client can continue with any other gateway of the cluster.
 */

import process from 'node:process';
import { type Client, connect, type Logger } from 'bramble';
import { AuditLog } from '../core/base/audit.ts';
import { nodeClock } from '../core/node/clock.ts';
import { createLogger } from '../core/node/logger.ts';
import type { Context } from '../host/parsing/command.ts';
import { cannotListen, EXIT } from '../host/process/exit.ts';
import { limitHeapGrowth } from '../host/process/heap-growth.ts';
import { watchParentPipe } from '../host/process/parent-pipe.ts';
import { serviceManager } from '../host/process/systemd-notify.ts';
import { ownNames } from '../http/own-names.ts';
import { Access } from './access/access.ts';
import { Limiter } from './access/limiter.ts';
import { type Limits, limitsPathOf, readLimits, warnOfUnknownNames } from './access/limits-file.ts';
import { ReloadedFile } from './access/reloaded-file.ts';
import { Tokens } from './access/tokens.ts';
import { type CertificateFiles, type GatewayConfig, readCertificate, readGatewayConfig } from './config.ts';
import { GatewayMetrics } from './http/metrics.ts';
import { aboutRoutes } from './routes/about.ts';
import { KEY_LIST_ROUTES } from './routes/key-lists.ts';
import { KEY_PAGE_ROUTES } from './routes/key-pages.ts';
import { KEY_ROUTES } from './routes/keys.ts';
import { LEASE_ROUTES } from './routes/leases.ts';
import { LOCK_ROUTES } from './routes/locks.ts';
import { LOG_READ_ROUTES } from './routes/log-reads.ts';
import { LOG_ROUTES } from './routes/logs.ts';
import { WORKER_ROUTES } from './routes/queue-workers.ts';
import { QUEUE_ROUTES } from './routes/queues.ts';
import { recipeRoutes } from './routes/recipes.ts';
import { TOKEN_ROUTE } from './routes/token-route.ts';
import { TRANSACTION_ROUTES } from './routes/transactions.ts';
import { Dispatcher } from './routing/dispatch.ts';
import type { Route } from './routing/route.ts';
import { GatewayServer } from './server.ts';
import { Feeds } from './state/feed.ts';
import { KeyEventIds } from './state/key-event-ids.ts';
import { LeaseAcquires } from './state/lease-acquires.ts';
import { LeaseStreams } from './state/lease-streams.ts';
import { Listings } from './state/listings.ts';
import { WorkerRenewals } from './state/worker-renewals.ts';

/** How often the certificate files are checked for a renewal. */
const CERTIFICATE_POLL_MS = 60_000;
/** How often the files of API tokens and their limits are checked for changes. */
const TOKENS_POLL_MS = 500;
/** How long the client may take to release its locks at shutdown. */
const CLOSE_MS_MAX = 2_000;

/** Runs until shutdown is requested, and resolves to the exit code. */
export async function runGateway(context: Context): Promise<number> {
  const config = readGatewayConfig(context);
  const logger = createLogger({ node: 'gateway' });
  const stopRequested = whenStopRequested();
  const { isOpen } = config;
  const tokens = config.tokensFile === null ? null : new Tokens(config.tokensFile, logger);
  const limits = tokens && openLimits(limitsPathOf(config.tokensFile as string), tokens, logger);
  const certificate = config.certificate === null ? null : readCertificate(config.certificate);
  const client = await openClient(config, logger);
  const metrics = new GatewayMetrics();
  const stopping = new AbortController();
  const access = new Access({
    tokens,
    isOpen,
    isOwnName: ownNamesOf(config),
    allowedOrigins: config.allowedOrigins,
  });
  const routes = allRoutes({ version: context.version, isOpen, metrics });
  const leaseStreams = new LeaseStreams(nodeClock);
  context.onEnd(() => leaseStreams.close());
  const components = {
    client,
    clock: nodeClock,
    feeds: new Feeds(),
    keyEventIds: new KeyEventIds(client, nodeClock),
    listings: new Listings(),
    leaseAcquires: new LeaseAcquires(),
    leaseStreams,
    workerRenewals: new WorkerRenewals(nodeClock),
    limiter: new Limiter(limits, client, nodeClock),
    fencesAcquires: config.fencesAcquires,
    stopping: stopping.signal,
  };
  const dispatcher = new Dispatcher(routes, access, components, new AuditLog(logger, nodeClock));
  const server = new GatewayServer({ dispatcher, clock: nodeClock, logger, metrics, certificate });
  const address = await listen(server, config);
  const reload = (): void => {
    if (tokens?.reload()) dispatcher.reauthorize();
    limits?.reload();
  };
  const tokenReloadTimer = tokens === null ? undefined : setInterval(reload, TOKENS_POLL_MS);
  const stopCertificateReload =
    config.certificate === null ? () => {} : watchCertificate(config.certificate, server, logger);
  if (isOpen && !isLoopback(config.host)) {
    logger.log('warn', `Every machine that reaches ${address} can read and write: no token is needed`);
  }
  context.outliveStdout();
  await context.output.json({ event: 'listening', address, pid: process.pid });
  const onStateLoaded = limitHeapGrowth();
  onStateLoaded();
  const manager = serviceManager(logger);
  manager.ready(async () => null);
  logger.log('info', 'stopping', { because: await stopRequested });
  manager.stopping();
  stopping.abort();
  stopCertificateReload();
  clearInterval(tokenReloadTimer);
  await server.close();
  await Promise.race([client.close(), new Promise<void>((end) => nodeClock.after(CLOSE_MS_MAX, end))]);
  return EXIT.fine;
}

/** Returns the service routes and the metadata routes. */
export function allRoutes(about: Parameters<typeof aboutRoutes>[1]): readonly Route[] {
  const service = [
    ...KEY_ROUTES,
    ...KEY_LIST_ROUTES,
    ...KEY_PAGE_ROUTES,
    ...LOG_ROUTES,
    ...LOG_READ_ROUTES,
    ...TRANSACTION_ROUTES,
    ...LOCK_ROUTES,
    ...LEASE_ROUTES,
    ...WORKER_ROUTES,
    ...QUEUE_ROUTES,
    ...recipeRoutes(),
    TOKEN_ROUTE,
  ];
  return [...service, ...aboutRoutes(service, about)];
}

function openLimits(path: string, tokens: Tokens, logger: Logger): ReloadedFile<ReadonlyMap<string, Limits>> {
  return new ReloadedFile(path, 'limits', logger, () => {
    const limits = readLimits(path);
    warnOfUnknownNames(path, limits, [...tokens.content.values()], (warning) => logger.log('warn', warning));
    return limits;
  });
}

function openClient({ servers, keyFile, timeoutMs }: GatewayConfig, logger: Logger): Promise<Client> {
  const security = keyFile === null ? { insecure: true } : { keyFile, gateway: true };
  return connect({ servers, timeoutMs, name: 'gateway', logger, ...security });
}

function ownNamesOf({ host, hostNames }: GatewayConfig): (host: string) => boolean {
  return ownNames({ node: 'localhost', addresses: [host], extraNames: hostNames });
}

const isLoopback = (host: string): boolean =>
  host === '::1' || host === 'localhost' || host.startsWith('127.');

async function listen(server: GatewayServer, { host, port, certificate }: GatewayConfig): Promise<string> {
  const urlHost = host.includes(':') ? `[${host}]` : host;
  try {
    const { port: boundPort } = await server.listen(host, port);
    return `${certificate === null ? 'http' : 'https'}://${urlHost}:${boundPort}`;
  } catch (error) {
    throw cannotListen(`${urlHost}:${port}`, error);
  }
}

/** Reloads the certificate when it changes, until the returned function is called. */
function watchCertificate(files: CertificateFiles, server: GatewayServer, logger: Logger): () => void {
  let loadedJson = JSON.stringify(readCertificate(files));
  const timer = setInterval(() => {
    try {
      const certificate = readCertificate(files);
      const currentJson = JSON.stringify(certificate);
      if (currentJson === loadedJson) return;
      server.replaceCertificate(certificate);
      loadedJson = currentJson;
      logger.log('info', `Loaded the new certificate from ${files.certFile}`);
    } catch (error) {
      logger.log('error', `Keeping the previous certificate: ${(error as Error).message}`);
    }
  }, CERTIFICATE_POLL_MS);
  return () => clearInterval(timer);
}

/** Resolves when shutdown is requested, to the cause: a signal's name, or `parent gone`. */
function whenStopRequested(): Promise<string> {
  return new Promise((resolve) => {
    for (const name of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(name, () => resolve(name));
    watchParentPipe(() => resolve('parent gone'));
  });
}
