/** Definitions of `bramble gateway` and its API token commands. Each imports its implementation lazily. */

import { existsSync } from 'node:fs';
import type { Command, Flag } from '../host/parsing/command.ts';
import { CLIENT_FLAGS, CONFIG_FLAG, JSON_FLAG } from '../host/parsing/flags.ts';
import { limitsPathOf } from './access/limits-file.ts';

const GATEWAY: Command = {
  words: ['gateway'],
  family: 'gateway',
  summary: 'Run a gateway: locks, logs and keys over HTTP, for any language',
  details: [
    'A gateway is a stateless HTTP front end to the cluster. Any number of gateways may run, and a client can use any of them. GET /v1/openapi.json describes the API, and GET /v1/bramble.py is a Python client.',
    'Clients need an API token from --tokens, a JSON file keyed by name: {"thermostat":{"token":"…","may":["read","write"],"prefixes":["home/"]}}. The file is reloaded when it changes.',
    'Once ready it prints one line, {"event":"listening","address","pid"}.',
  ],
  positionals: [],
  flags: [
    {
      name: 'listen',
      type: 'text',
      placeholder: 'HOST:PORT',
      help: 'the HTTP address to listen on; port 0 picks a free port',
      default: '127.0.0.1:7780',
    },
    {
      name: 'servers',
      type: 'list',
      placeholder: 'HOST:PORT,…',
      help: 'the cluster’s servers, in any order (port 7700 if none is given)',
      default: '127.0.0.1:7700',
    },
    {
      name: 'key-file',
      type: 'text',
      placeholder: 'FILE',
      isSecretFile: true,
      help: 'the client encryption key (create it with bramble key derive)',
    },
    {
      name: 'insecure',
      type: 'switch',
      help: 'run without an encryption key, and without API tokens unless --tokens is given; the servers must also run with --insecure',
    },
    {
      name: 'tokens',
      type: 'text',
      placeholder: 'FILE',
      isSecretFile: true,
      help: 'the file of API tokens and their rights',
      variable: 'BRAMBLE_GATEWAY_TOKENS',
    },
    {
      name: 'open',
      type: 'switch',
      help: 'allow every client to read, write and administer without an API token',
      variable: 'BRAMBLE_GATEWAY_OPEN',
    },
    {
      name: 'optional-tokens',
      type: 'text',
      placeholder: 'FILE',
      isSecretFile: true,
      help: 'API tokens for an open gateway; a client that sends one is limited to its rights, and the console needs one',
    },
    {
      name: 'tls-cert',
      type: 'text',
      placeholder: 'FILE',
      isSecretFile: true,
      help: 'serve HTTPS with this certificate (PEM)',
    },
    {
      name: 'tls-key',
      type: 'text',
      placeholder: 'FILE',
      isSecretFile: true,
      help: 'the certificate’s key (PEM)',
    },
    {
      name: 'host-names',
      type: 'list',
      placeholder: 'NAME,…',
      help: 'additional host names to accept when running without API tokens; IP addresses and the machine’s own names are always accepted',
    },
    {
      name: 'allow-origin',
      type: 'list',
      placeholder: 'ORIGIN,…',
      help: 'allowed CORS origins, such as https://app.example; * allows all and requires --tokens',
      variable: 'BRAMBLE_GATEWAY_ALLOW_ORIGIN',
    },
    {
      name: 'fence-acquires',
      type: 'switch',
      help: 'refuse a request that acquires a lock or gets a client id if its Bramble-Token header is stale; by default these requests ignore the header, because they write no data',
    },
    {
      name: 'timeout',
      type: 'duration',
      placeholder: 'TIME',
      help: 'the timeout of each request to the servers',
      default: '10s',
    },
    CONFIG_FLAG,
    JSON_FLAG,
  ],
  exitNotes: ['1 a runtime failure, such as an address in use; see stderr.'],
  examples: [
    'bramble gateway --insecure',
    'bramble gateway --listen 0.0.0.0:7780 --servers 10.0.0.11,10.0.0.12 --key-file gateway.key --tokens tokens.json',
  ],
  checkSettings: async (context) => (await import('./config.ts')).readGatewayConfig(context),
  async run(context) {
    const { runGateway } = await import('./run-gateway.ts');
    return runGateway(context);
  },
};

const TOKENS_FLAG: Flag = {
  name: 'tokens',
  type: 'text',
  placeholder: 'FILE',
  isSecretFile: true,
  help: 'the file of API tokens',
  variable: 'BRAMBLE_GATEWAY_TOKENS',
  default: 'tokens.json',
};

const TOKEN: Command = {
  words: ['gateway', 'token'],
  family: 'local',
  summary: 'Create a named API token for the gateway, and print it',
  details: [
    'Adds the token to the tokens file, which is created if necessary. Running gateways pick up the change within a second.',
    'An existing token with the same name is replaced, which revokes it. The new one keeps its rights, prefixes and limits, except for those that you give. The command prints its rights and prefixes on stderr.',
  ],
  positionals: [{ name: 'NAME' }],
  flags: [
    TOKENS_FLAG,
    {
      name: 'may',
      type: 'list',
      placeholder: 'RIGHT,…',
      help: 'the token’s rights: any of read, write and administer (initially read,write)',
    },
    {
      name: 'prefixes',
      type: 'list',
      placeholder: 'TEXT,…',
      help: 'only keys, logs and locks whose names begin with one of these (initially all)',
    },
    { name: 'all-names', type: 'switch', help: 'remove the prefixes of an existing token', isFlagOnly: true },
    JSON_FLAG,
  ],
  examples: [
    'bramble gateway token thermostat --prefixes home/,home-',
    'bramble gateway token display --may read',
  ],
  async run(context) {
    const { createToken } = await import('./access/token-commands.ts');
    return createToken(context);
  },
};

const TOKEN_LIST: Command = {
  words: ['gateway', 'token', 'list'],
  family: 'local',
  summary: 'List the gateway’s tokens with their rights and limits, without their secrets',
  details: ['If a token has limits, the command also reads its usage from the cluster.'],
  positionals: [],
  flags: [
    TOKENS_FLAG,
    ...CLIENT_FLAGS.filter(({ name }) => ['servers', 'key-file', 'insecure', 'timeout'].includes(name)),
    JSON_FLAG,
  ],
  usesSavedSettings: (settings, lacksKey) =>
    lacksKey && existsSync(limitsPathOf(settings.text('tokens') as string)),
  examples: ['bramble gateway token list --tokens /etc/bramble/tokens.json'],
  async run(context) {
    const { listTokens } = await import('./access/token-commands.ts');
    return listTokens(context);
  },
};

const TOKEN_REVOKE: Command = {
  words: ['gateway', 'token', 'revoke'],
  family: 'local',
  summary: 'Remove a token from the file of tokens',
  details: [
    'Within a second, the gateways that read this file refuse the token and end its streams. Locks that its connections hold are released. Its leases cannot be renewed, so they expire.',
  ],
  positionals: [{ name: 'NAME' }],
  flags: [TOKENS_FLAG, JSON_FLAG],
  exitNotes: ['1 the file has no such token.'],
  examples: ['bramble gateway token revoke thermostat'],
  async run(context) {
    const { revokeToken } = await import('./access/token-commands.ts');
    return revokeToken(context);
  },
};

const limitFlag = (name: string, help: string): Flag => ({
  name,
  type: 'integer',
  placeholder: 'N',
  help,
  isFlagOnly: true,
});

const LIMIT: Command = {
  words: ['gateway', 'limit'],
  family: 'local',
  summary: 'Limit what an API token may use',
  details: [
    'Sets the given limits in tokens.limits.json, beside the token file, and keeps the others. Gateways apply them within a second. What already exists can still be changed and renewed.',
  ],
  positionals: [{ name: 'NAME' }],
  flags: [
    TOKENS_FLAG,
    limitFlag('keys', 'keys within its prefixes, including those of its recipes'),
    limitFlag('logs', 'logs within its prefixes'),
    limitFlag('leases', 'locks that it holds or waits for, by a lease or a connection'),
    {
      name: 'ttl',
      type: 'duration',
      placeholder: 'TIME',
      help: 'the longest TTL of a lock; Python’s default is 10s',
      isFlagOnly: true,
    },
    limitFlag('requests-per-second', 'requests at each gateway, including renewals'),
    { name: 'clear', type: 'switch', help: 'first remove all of its limits', isFlagOnly: true },
    JSON_FLAG,
  ],
  exitNotes: ['1 the file has no such token.'],
  examples: [
    'bramble gateway limit thermostat --keys 1000 --logs 5 --leases 10 --ttl 1m --requests-per-second 50',
  ],
  async run(context) {
    const { limitToken } = await import('./access/token-commands.ts');
    return limitToken(context);
  },
};

export const GATEWAY_COMMANDS: readonly Command[] = [GATEWAY, TOKEN, TOKEN_LIST, TOKEN_REVOKE, LIMIT];
