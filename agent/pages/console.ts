// The console's page as the agent serves it at `/`: one document that contains its script and style and needs
// nothing but the agent. build.ts makes it in advance and the result is committed, so that neither a checkout nor
// the single binary needs a bundler.

import bundle from '../../web/console/bundle.json' with { type: 'json' };
import { headersOf } from '../http/html-page.ts';

export interface ConsolePage {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
}

export function consolePage(): ConsolePage {
  const body = Buffer.from(bundle.html);
  return { headers: { ...headersOf(bundle.html), 'content-length': String(body.length) }, body };
}
