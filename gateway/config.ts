/** Reads the configuration of `bramble gateway` from its flags. An invalid value exits with code 78. */

import { readUserText } from '../core/node/user-file.ts';
import { ADDRESS_FORM, parseAddress } from '../host/parsing/addresses.ts';
import type { Context } from '../host/parsing/command.ts';
import { readInsecure } from '../host/parsing/insecure.ts';
import { fromFolder } from '../host/parsing/paths.ts';
import { badConfiguration } from '../host/process/exit.ts';
import type { Certificate } from '../http/server.ts';

export interface GatewayConfig {
  readonly host: string;
  /** 0 picks a free port. */
  readonly port: number;
  readonly servers: readonly string[];
  /** Null with --insecure. */
  readonly keyFile: string | null;
  readonly timeoutMs: number;
  /** Whether clients need no API token. */
  readonly isOpen: boolean;
  /** Null if the gateway knows no API tokens. */
  readonly tokensFile: string | null;
  readonly certificate: CertificateFiles | null;
  /** Additional host names that the gateway accepts in the `Host` header. */
  readonly hostNames: readonly string[];
  /** Allowed CORS origins, in the form that browsers send. `*` allows all. */
  readonly allowedOrigins: readonly string[];
  readonly fencesAcquires: boolean;
}

export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

export function readCertificate({ certFile, keyFile }: CertificateFiles): Certificate {
  const read = (file: string): string => {
    try {
      return readUserText(file);
    } catch (error) {
      throw badConfiguration(`Cannot read the certificate ${file}: ${(error as Error).message}`);
    }
  };
  return { cert: read(certFile), key: read(keyFile) };
}

export function readGatewayConfig({ settings, folder }: Context): GatewayConfig {
  const file = (flag: string): string | null => {
    const path = settings.text(flag);
    return path === null ? null : fromFolder(folder, path);
  };
  const address = (flag: string, text: string, options = {}): string => {
    const parsed = parseAddress(text, options);
    if (parsed !== null) return parsed;
    throw badConfiguration(`--${flag} has ${JSON.stringify(text)}; it must be ${ADDRESS_FORM}`);
  };
  const listen = address('listen', settings.text('listen') as string, { anyPort: true });
  const insecure = readInsecure(settings);
  const tokensFile = file('tokens');
  const isOpen = settings.switch('open');
  if (tokensFile !== null && isOpen) {
    throw badConfiguration('--tokens and --open contradict each other: with --open no token is needed');
  }
  if (tokensFile === null && !isOpen && !insecure) {
    throw badConfiguration(
      'No access control is configured: give --tokens FILE (bramble gateway token creates one), or --open to allow every client',
    );
  }
  const optionalTokensFile = file('optional-tokens');
  if (tokensFile !== null && optionalTokensFile !== null) {
    throw badConfiguration('--tokens and --optional-tokens contradict each other: give one of them');
  }
  const certFile = file('tls-cert');
  const tlsKeyFile = file('tls-key');
  if ((certFile === null) !== (tlsKeyFile === null)) {
    throw badConfiguration('A certificate needs both --tls-cert and --tls-key');
  }
  const timeoutMs = settings.number('timeout') as number;
  if (timeoutMs < 1) throw badConfiguration('--timeout must be at least 1ms');
  return {
    host: listen.slice(0, listen.lastIndexOf(':')).replace(/^\[|\]$/g, ''),
    port: Number(listen.slice(listen.lastIndexOf(':') + 1)),
    servers: (settings.list('servers') as readonly string[]).map((item) => address('servers', item)),
    keyFile: insecure ? null : file('key-file'),
    timeoutMs,
    isOpen: tokensFile === null,
    tokensFile: tokensFile ?? optionalTokensFile,
    certificate: certFile === null || tlsKeyFile === null ? null : { certFile, keyFile: tlsKeyFile },
    fencesAcquires: settings.switch('fence-acquires'),
    hostNames: settings.list('host-names') ?? [],
    allowedOrigins: (settings.list('allow-origin') ?? []).map((item) =>
      parseOrigin(item, tokensFile !== null),
    ),
  };
}

function parseOrigin(text: string, hasTokens: boolean): string {
  if (text === '*') {
    if (hasTokens) return text;
    throw badConfiguration('--allow-origin * needs --tokens: otherwise every web page could read and write');
  }
  if (/^[a-z][a-z0-9+.-]*:\/\/[^/?#@*\s]+\/?$/i.test(text) && URL.canParse(text)) {
    const { protocol, host } = new URL(text);
    return `${protocol}//${host}`;
  }
  const form = 'a scheme, a host and an optional port, such as https://app.example:8443';
  throw badConfiguration(`--allow-origin has ${JSON.stringify(text)}; it must be ${form}`);
}
