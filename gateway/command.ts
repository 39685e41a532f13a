/** The command lines of `bramble gateway` and of the commands for its API tokens. Each loads its code only when it runs. */

import { CONFIG_FLAG, type Command, type Flag, JSON_FLAG } from '../core/cli/index.ts';

const GATEWAY: Command = {
  words: ['gateway'],
  family: 'gateway',
  summary: 'Run a gateway: locks, logs and keys over HTTP, for any language',
  details: [
    'A gateway stands before all servers and keeps nothing, so any number of them may run, and a client can turn to any. GET /v1/openapi.json describes what it takes, and GET /v1/bramble.py is a client for Python.',
    'Clients need a token of --tokens, a JSON file by name: {"thermostat":{"token":"…","may":["read","write"],"prefixes":["home/"]}}. Changes of the file count at once.',
    'Once ready it prints one line, {"event":"listening","address","pid"}.',
  ],
  positionals: [],
  flags: [
    {
      name: 'listen',
      type: 'text',
      placeholder: 'HOST:PORT',
      help: 'the HTTP address to listen on; port 0 takes any free port',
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
      help: 'the client’s key (bramble key derive makes it)',
    },
    {
      name: 'insecure',
      type: 'switch',
      help: 'use no key; the servers must run with --insecure, too; then no token is needed unless --tokens is given',
    },
    {
      name: 'tokens',
      type: 'text',
      placeholder: 'FILE',
      help: 'the named tokens, and what each allows',
      variable: 'BRAMBLE_GATEWAY_TOKENS',
    },
    {
      name: 'open',
      type: 'switch',
      help: 'let every client that reaches it read, write and administer, without a token',
      variable: 'BRAMBLE_GATEWAY_OPEN',
    },
    {
      name: 'tls-cert',
      type: 'text',
      placeholder: 'FILE',
      help: 'answer HTTPS, with this certificate (PEM)',
    },
    { name: 'tls-key', type: 'text', placeholder: 'FILE', help: 'the certificate’s key (PEM)' },
    {
      name: 'host-names',
      type: 'list',
      placeholder: 'NAME,…',
      help: 'without tokens: further host names under which it answers; addresses and the machine’s own names are known',
    },
    {
      name: 'allow-origin',
      type: 'list',
      placeholder: 'ORIGIN,…',
      help: 'let web pages of these origins use it, such as https://app.example; * is all, and needs --tokens',
      variable: 'BRAMBLE_GATEWAY_ALLOW_ORIGIN',
    },
    {
      name: 'timeout',
      type: 'duration',
      placeholder: 'TIME',
      help: 'how long the servers may take for one answer',
      default: '10s',
    },
    CONFIG_FLAG,
    JSON_FLAG,
  ],
  exitNotes: ['1 a failure while running (an address in use); stderr says which.'],
  examples: [
    'bramble gateway --insecure',
    'bramble gateway --listen 0.0.0.0:7780 --servers 10.0.0.11,10.0.0.12 --key-file gateway.key --tokens tokens.json',
  ],
  async run(context) {
    const { runGateway } = await import('./run-gateway.ts');
    return runGateway(context);
  },
};

const TOKENS_FLAG: Flag = {
  name: 'tokens',
  type: 'text',
  placeholder: 'FILE',
  help: 'the file of tokens',
  variable: 'BRAMBLE_GATEWAY_TOKENS',
  default: 'tokens.json',
};

const TOKEN: Command = {
  words: ['gateway', 'token'],
  family: 'local',
  summary: 'Make a named token for clients of the gateway, and print it',
  details: [
    'Puts it into the file of tokens, which is made if there is none. A token of the same name is replaced, which revokes it. Running gateways take the change within a second.',
  ],
  positionals: [{ name: 'NAME' }],
  flags: [
    TOKENS_FLAG,
    {
      name: 'may',
      type: 'list',
      placeholder: 'RIGHT,…',
      help: 'what it allows, of read, write and administer',
      default: 'read,write',
    },
    {
      name: 'prefixes',
      type: 'list',
      placeholder: 'TEXT,…',
      help: 'only keys, logs and locks whose names begin with one of these (default: all)',
    },
    JSON_FLAG,
  ],
  examples: [
    'bramble gateway token thermostat --prefixes home/,home-',
    'bramble gateway token display --may read',
  ],
  async run(context) {
    const { makeToken } = await import('./token-commands.ts');
    return makeToken(context);
  },
};

const TOKEN_LIST: Command = {
  words: ['gateway', 'token', 'list'],
  family: 'local',
  summary: 'List the gateway’s tokens and their rights, without their secrets',
  positionals: [],
  flags: [TOKENS_FLAG, JSON_FLAG],
  examples: ['bramble gateway token list --tokens /etc/bramble/tokens.json'],
  async run(context) {
    const { listTokens } = await import('./token-commands.ts');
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
    const { revokeToken } = await import('./token-commands.ts');
    return revokeToken(context);
  },
};

export const GATEWAY_COMMANDS: readonly Command[] = [GATEWAY, TOKEN, TOKEN_LIST, TOKEN_REVOKE];
