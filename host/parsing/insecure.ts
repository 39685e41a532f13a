/** Decides between --key-file and --insecure, for servers and clients alike. */

import { badConfiguration } from '../process/exit.ts';
import type { Settings } from './settings.ts';

/** A client needs a derived key: the servers would not respond to a newly generated one. */
const CLIENT_KEY_HINT =
  'use the cluster’s client key, or derive it from the cluster key with bramble key derive';

/**
 * Whether to run without encryption. If both `insecure` and a key file are set, the source with higher precedence wins,
 * so `--insecure` overrides BRAMBLE_KEY_FILE. Setting both in the same source is a configuration error.
 */
export function readInsecure(settings: Settings, keyHint = CLIENT_KEY_HINT): boolean {
  const insecure = settings.switch('insecure');
  const keyFile = settings.text('key-file');
  if (insecure && keyFile !== null) {
    if (settings.outranks('insecure', 'key-file')) return true;
    if (settings.outranks('key-file', 'insecure')) return false;
    throw badConfiguration(
      settings.source('insecure') === 'environment'
        ? `Both BRAMBLE_KEY_FILE (${keyFile}) and BRAMBLE_INSECURE are set; unset one of them`
        : `Both --key-file (${keyFile}) and --insecure are given; use only one`,
    );
  }
  if (!insecure && keyFile === null) {
    throw badConfiguration(
      `No encryption key: pass --key-file FILE (BRAMBLE_KEY_FILE; ${keyHint}), ` +
        'or --insecure (BRAMBLE_INSECURE=1) on a trusted network. bramble init and bramble join set the keys up for you',
    );
  }
  return insecure;
}
