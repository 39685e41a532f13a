/**
 * The web pages that are embedded in the npm package and the single binary. Every server and command loads this file,
 * so a page is read only when an agent serves it.
 */

export type PageName = 'console' | 'playground';

/** Each function returns its page, gzipped and base64-encoded. */
type EmbeddedPages = Readonly<Record<PageName, () => string>>;

let embedded: EmbeddedPages | null = null;

/** Called by the entry points that deploy/build generates. */
export function embedPages(pages: EmbeddedPages): void {
  embedded = pages;
}

/** Returns the gzipped page, or null in a checkout. */
export function embeddedPage(name: PageName): Uint8Array | null {
  return embedded === null ? null : Buffer.from(embedded[name](), 'base64');
}
