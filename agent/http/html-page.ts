/** Security headers for a self-contained HTML page with one inline script and one inline style sheet. */

import { createHash } from 'node:crypto';

const sha256 = (data: string): string => createHash('sha256').update(data).digest('base64');

/** Returns the content of an element that occurs once in the document. */
function elementContent(html: string, element: 'script' | 'style'): string {
  return html.slice(html.indexOf(`<${element}>`) + element.length + 2, html.lastIndexOf(`</${element}>`));
}

/**
 * The Content-Security-Policy allows only the page's own script and style, and connections only to its agent.
 * `extraDirectives` allows more, by directive name.
 */
export function pageHeaders(
  html: string,
  extraDirectives: Readonly<Record<string, string>> = {},
): Readonly<Record<string, string>> {
  const policy = {
    'default-src': "'none'",
    'script-src': `'sha256-${sha256(elementContent(html, 'script'))}'`,
    'style-src': `'sha256-${sha256(elementContent(html, 'style'))}'`,
    'connect-src': "'self'",
    'img-src': 'data:',
    'base-uri': "'none'",
    'form-action': "'none'",
    'frame-ancestors': "'none'",
    ...extraDirectives,
  };
  return {
    'content-type': 'text/html; charset=utf-8',
    'content-security-policy': Object.entries(policy)
      .map((directive) => directive.join(' '))
      .join('; '),
    'cache-control': 'no-cache',
    'referrer-policy': 'no-referrer',
    'x-content-type-options': 'nosniff',
  };
}
