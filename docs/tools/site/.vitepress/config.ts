/** The site's settings. Its source is the whole repository, so that links work as they do in plain Markdown. */

import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { defineConfig, type MarkdownRenderer } from 'vitepress';
import { chapters } from '../../contents.ts';
import { ROOT } from '../../files.ts';
import { slug } from '../../markdown.ts';

/** Plain Markdown links to the playground of a running lab. The site has its own copy. */
const LAB_PLAYGROUND = 'http://127.0.0.1:7710/playground';

/** The console's icon, as a data URL. */
const LOGO = /<link rel="icon" href="([^"]+)"/.exec(
  readFileSync(join(ROOT, 'web/console/index.html'), 'utf8'),
)![1]!;

const asIndex = (path: string): string => path.replace(/(^|\/)README\.md(?=#|$)/, '$1index.md');

/** A link to a source file becomes plain text, since the site has only pages. A missing target stays a dead link. */
function adaptLinks(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('repository-links', ({ tokens, env }) => {
    const inline = tokens.flatMap(({ children }) => children ?? []);
    for (const html of [...tokens, ...inline].filter(({ type }) => type.startsWith('html_'))) {
      // Without `./`, Vite treats an image path as a package name.
      html.content = html.content.replace(/ (src|srcset)="(?![a-z]+:|[./])/g, ' $1="./');
    }
    for (const [index, token] of inline.entries()) {
      const href = token.attrGet('href');
      if (href?.startsWith(LAB_PLAYGROUND)) {
        token.attrSet('href', href.replace(LAB_PLAYGROUND, '/playground.html'));
        token.attrSet('target', '_blank');
      }
      if (token.type !== 'link_open' || href === null || /^[a-z]+:|^#/.test(href)) continue;
      const file = href.replace(/#.*/, '');
      if (file.endsWith('.md') || !existsSync(join(dirname(env.path), file))) {
        token.attrSet('href', asIndex(href));
        continue;
      }
      const close = inline.slice(index).find(({ type }) => type === 'link_close')!;
      Object.assign(token, { type: 'file_open', tag: 'span', attrs: [['title', file]] });
      Object.assign(close, { type: 'file_close', tag: 'span' });
    }
  });
}

/** Vue would evaluate `{{ … }}`, which Ansible's and Prometheus' templates also use. */
function escapeBraces(markdown: MarkdownRenderer): void {
  const { rules } = markdown.renderer;
  for (const name of ['text', 'code_inline']) {
    const render = rules[name]!;
    rules[name] = (...args) => {
      const html = render(...args);
      return html.includes('{{') ? `<span v-pre>${html}</span>` : html;
    };
  }
}

/** Passes `mermaid` blocks to the theme's component. */
function drawDiagrams(markdown: MarkdownRenderer): void {
  const { rules } = markdown.renderer;
  const render = rules.fence!;
  rules.fence = (tokens, index, ...rest) => {
    const { info, content } = tokens[index]!;
    if (info !== 'mermaid') return render(tokens, index, ...rest);
    return `<MermaidDiagram source="${markdown.utils.escapeHtml(content)}" />`;
  };
}

/** Splits names such as `BrambleDiskStalled` too, so that an alert's section is found by its words. */
function tokenize(text: string, field?: string): string[] {
  const words = text.split(/[\p{Z}\p{P}\n\r]+/u);
  // A query has no field. Its words must all match, so they stay whole.
  if (field === undefined) return words;
  return words.flatMap((word) => [...new Set([word, ...word.split(/(?<=[a-z])(?=[A-Z])/)])]);
}

/** Ranks the pages about a reader's tasks first, and those for contributors last. */
function boostDocument(id: string): number {
  if (/^\/(docs\/internals\/|CHANGELOG|CONTRIBUTING)/.test(id)) return 0.2;
  return /^\/docs\/(operations|recipes)\//.test(id) ? 1.5 : 1;
}

/**
 * Drops the words that only make a query a question, since a result must have all words. VitePress sends the
 * text of these three functions to the browser, so they cannot refer to anything else.
 */
function processTerm(term: string): string | null {
  const filler =
    'a an and are be can could do does for how i if in is it me my of on our should that the this to we what when where which why will with would you your';
  const word = term.toLowerCase();
  return filler.split(' ').includes(word) ? null : word;
}

export default defineConfig({
  title: 'bramble',
  description: 'Distributed locks, logs and key-value storage for small clusters',
  srcDir: ROOT,
  srcExclude: ['coverage/**', 'core/README.md', 'clients/python/README.md', 'test/fixtures/**'],
  cacheDir: join(ROOT, '.artifacts/docs-cache'),
  rewrites: asIndex,
  // A dead link must not fail the build. test/docs/site.system.ts detects dead links and anchors.
  ignoreDeadLinks: true,
  head: [['link', { rel: 'icon', href: LOGO }]],
  markdown: {
    anchor: { slugify: slug },
    attrs: { disable: true },
    config: (markdown) => markdown.use(adaptLinks).use(escapeBraces).use(drawDiagrams),
  },
  vite: { build: { chunkSizeWarningLimit: 2_000 } },
  themeConfig: {
    logo: LOGO,
    nav: [
      { text: 'Manual', link: '/docs/' },
      { text: 'Hardware', link: '/HARDWARE' },
      { text: 'Changelog', link: '/CHANGELOG' },
      { text: 'Contributing', link: '/CONTRIBUTING' },
    ],
    sidebar: chapters().map(({ title, pages }) => ({
      text: title,
      collapsed: false,
      items: pages.map((page) => ({ text: page.title.replaceAll('`', ''), link: `/${page.path}` })),
    })),
    outline: [2, 4],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        miniSearch: {
          options: { tokenize, processTerm },
          searchOptions: { combineWith: 'AND', boostDocument },
        },
      },
    },
  },
});
